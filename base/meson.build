# base: what every room may use. Knows nothing of the others.
sources = files(
  'account.cc', 'activity.cc', 'asio_impl.cc', 'bytes.cc', 'cgroup.cc', 'clock.cc', 'coro.cc', 'duration.cc', 'error.cc', 'file.cc', 'index_set.cc', 'jws.cc', 'log.cc', 'loop.cc', 'metrics.cc', 'planted.cc',
  'memory.cc', 'ports.cc', 'program.cc', 'random.cc', 'seal.cc', 'sha256.cc', 'sync.cc', 'thread.cc', 'virtual_time.cc',
  'schedule.cc', 'time_zone.cc', 'crc32c.cc', 'pem.cc', 'x509.cc', 'conditions.cc', 'huge_pages.cc', 'overload.cc', 'text_file.cc')
base_lib = static_library('base', sources,
  is_static ? 'fmt_impl.cc' : [],
  include_directories: inc_root,
  override_options: hot, dependencies: [dep_absl_time, dep_boost, dep_openssl, dep_spdlog, dep_fmt, dep_threads])
base_dep = declare_dependency(link_with: base_lib, include_directories: inc_root,
  dependencies: [dep_boost, dep_openssl, dep_fmt, dep_threads])
if with_programs
  # Prints the page of a report as a raw string literal (page/page.h). The report's own script follows as an input.
  page_parts = files('page/page.html', 'page/charts.js')
  page_command = ['sh', '-c', '''printf 'R"page('; cat "$0"; echo '<script>'; cat "$1" "$2"; echo '</script>)page"' ''', '@INPUT@']
  # Apart, so that users of the libraries need no libsodium.
  secretbox_lib = static_library('secretbox', 'secretbox.cc', dependencies: [base_dep, dep_sodium])
  crash_lib = static_library('crash', 'crash.cc',
    dependencies: [base_dep, dependency('absl_symbolize', static: true, include_type: 'system')])
  # Apart, so that a commit compiles only this file.
  version_lib = static_library('version', include_directories: inc_root,
    sources: vcs_tag(command: [files('../tools/print_version'), meson.project_version()], input: 'version.cc.in', output: 'version.cc',
      fallback: '"@0@+0.unknown"'.format(meson.project_version())))
  # The sanitizers' tables need over a million relocations, which each start would apply.
  program_dep = is_slowly_sanitized ? declare_dependency(link_args: '-no-pie') : []
  if is_static
    time_zones = custom_target(input: '/usr/share/zoneinfo/tzdata.zi', output: 'time_zones.cc', capture: true,
      command: [find_program('../tools/gen/time_zones.py'), '@INPUT@'])
    # mold overwrites an existing output in place. Without a filler, version 2.37 leaves old relocations in it.
    link_args = ['-Wl,--filler=0x00']
    if host_machine.cpu_family() == 'x86_64'
      link_args += ['-Wl,--gc-sections', '-Wl,-z,pack-relative-relocs']
      # mold 1.10 crashes when it folds instrumented code.
      link_args += pgo == 'generate' ? [] : '-Wl,--icf=safe'
    endif
    program_dep = declare_dependency(link_args: ['-static-pie'] + cpp.get_supported_link_arguments(link_args),
      link_whole: static_library('static_runtime', 'static_runtime.cc', time_zones, dependencies: [base_dep, dep_absl_time]))
  endif
endif

# What the headers of the libraries need (packaging/meson.build), here and in the other rooms.
if is_installed
  install_headers('account.h', 'check.h', 'cluster_version.h', 'coro.h', 'error.h', 'file.h', 'function.h', 'log.h', 'loop.h', 'random.h', 'result.h', 'strong.h',
    subdir: 'coxswain/base')
endif
