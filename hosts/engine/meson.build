# The course of an operation.
sources += files(
  'joint_change.cc',
  'operation.cc',
  'rolling_change.cc',
)
