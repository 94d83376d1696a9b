# tools/dev bench micro. Debian has only a shared library of Google Benchmark.
dep_benchmark = dependency('benchmark', required: false, static: false, include_type: 'system')
if dep_benchmark.found()
  executable('micro', 'main.cc', 'api.cc', 'kvstore.cc', 'raft.cc', 'scheduler.cc', build_by_default: false,
    dependencies: [dep_jemalloc, dep_benchmark, raft_wal_dep, kv_core_dep, scheduler_dep])
endif
