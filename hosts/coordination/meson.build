# The datastore keys by which nodes know of each other.
sources += files(
  'key_changes.cc',
  'presence.cc',
)
