# The controllers and the scheduler as child processes.
sources += files(
  'quarantine.cc',
  'role_channel.cc',
  'role_supervisor.cc',
)
