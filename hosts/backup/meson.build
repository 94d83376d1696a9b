# Snapshots in files and buckets.
sources += files(
  's3_bucket.cc',
  's3_signature.cc',
  'snapshot_contents.cc',
  'snapshot_objects.cc',
  'uploader.cc',
)
