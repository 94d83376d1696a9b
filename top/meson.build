# top: the sampling and the terminal view of `coxctl top`.
sources = files('sample.cc', 'sampler.cc', 'terminal.cc', 'top.cc', 'view.cc')
top_lib = static_library('top', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  override_options: small, dependencies: [client_dep, net_dep, dep_json])
top_dep = declare_dependency(link_with: top_lib, dependencies: [client_dep, net_dep, dep_json])
