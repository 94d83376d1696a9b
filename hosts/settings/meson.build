# Config.yaml and the cluster specification.
sources += files(
  'config_lines.cc',
  'convergence.cc',
  'role_serving.cc',
  'setting_classes.cc',
  'settings.cc',
  'spec.cc',
  'trial.cc',
)
