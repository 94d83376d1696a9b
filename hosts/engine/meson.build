# The course of an operation.
sources += files(
  'host_change.cc',
  'joint_change.cc',
  'operation.cc',
  'rolling_change.cc',
)
