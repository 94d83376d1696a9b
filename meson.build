project('coxswain', 'cpp',
  version: '0.1.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0',
  default_options: [
    'cpp_std=c++20',
    'optimization=2',
    'debug=false',
    'b_lundef=false',
    'warning_level=2',
    'werror=true',
    'b_ndebug=false',
    'default_library=static',
    'cpp_eh=default',
  ])

cpp = meson.get_compiler('cpp')
add_project_arguments(
  cpp.get_supported_arguments([
    '-Wconversion', '-Wno-sign-conversion', '-Wnon-virtual-dtor', '-Woverloaded-virtual',
    '-Wno-missing-field-initializers',
    # Every build has the same warnings. This one, like -Wshadow, would take the other files of a joined unit (tools/dev) for headers.
    '-Wno-subobject-linkage',
    # GCC 12 reports these inside coroutine frames and inlined std:: code where nothing is wrong.
    '-Wno-mismatched-new-delete', '-Wno-maybe-uninitialized', '-Wno-stringop-overflow',
    '-Wno-array-bounds', '-Wno-restrict', '-Wno-free-nonheap-object', '-Wno-stringop-overread', '-Wno-dangling-pointer',
    # Precompiled headers that ccache can share.
    '-fpch-preprocess',
  ]),
  # One copy of Asio and Beast for the whole program (base/asio_impl.cc) instead of one a file.
  '-DBOOST_ASIO_SEPARATE_COMPILATION', '-DBOOST_BEAST_SEPARATE_COMPILATION',
  '-DBOOST_ASIO_NO_DEPRECATED', '-DBOOST_ASIO_DISABLE_BOOST_DATE_TIME',
  # Asio keeps only two coroutine frames, and gets the others from aligned_alloc, which is slow in jemalloc.
  '-DBOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING',
  language: 'cpp')

if cpp.get_id() == 'gcc'
  # Libraries are position-independent: without the first flag none of their functions would be inlined.
  add_project_arguments('-fno-semantic-interposition', '-fno-plt', language: 'cpp')
endif

if cpp.get_id() == 'clang'
  # For ccache, too: a precompiled header says nothing of when its headers were written.
  add_project_arguments('-Xclang', '-fno-pch-timestamp', language: 'cpp')
  # Templates that it uses are instantiated once, and not again in each file.
  add_project_arguments('-fpch-instantiate-templates', language: 'cpp')
  # With its size, jemalloc frees a block without looking it up.
  add_project_arguments('-fsized-deallocation', '-fno-plt', language: 'cpp')
endif

if host_machine.cpu_family() == 'aarch64'
  # As on amd64, where the tests run. The members of one cluster must compute the same results.
  add_project_arguments('-fsigned-char', '-ffp-contract=off', language: 'cpp')
endif

# The OpenSSF Compiler Options Hardening Guide. See docs/reference/hardening.md.
if not meson.is_subproject()
  add_project_arguments('-D_GLIBCXX_ASSERTIONS', '-fstack-protector-strong', language: 'cpp')
  add_project_arguments(cpp.get_supported_arguments(['-Wformat=2', '-Wimplicit-fallthrough', '-fstack-clash-protection']),
    cpp.first_supported_argument(['-fcf-protection=full', '-mbranch-protection=standard']), language: 'cpp')
  add_project_link_arguments('-Wl,-z,relro,-z,now,-z,noexecstack', language: 'cpp')
  # These need the optimizer, or define the behavior that a sanitizer should report.
  if get_option('optimization') not in ['0', 'plain'] and get_option('b_sanitize') == 'none'
    add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=3', cpp.get_supported_arguments([
      '-fstrict-flex-arrays=3', '-fno-delete-null-pointer-checks', '-fno-strict-overflow', '-fno-strict-aliasing',
      '-ftrivial-auto-var-init=zero']), language: 'cpp')
  endif
endif

pgo = get_option('pgo')
assert(pgo == '' or cpp.get_id() == 'clang', '-Dpgo requires Clang')
if pgo != ''
  # A profile names a private function with its file's name, which is the same for all joined units, and without its directory.
  add_project_arguments('-mllvm', '-static-func-full-module-prefix=false', language: 'cpp')
endif
if pgo == 'generate'
  add_project_arguments('-fprofile-generate', '-fprofile-list=' + (meson.current_source_dir() / 'packaging/uninstrumented.txt'), language: 'cpp')
  add_project_link_arguments('-fprofile-generate', language: 'cpp')
elif pgo != ''
  # Code that the training missed may be hot for a user, so it is not optimized for size.
  # The warning is about functions that have changed since the training, which are compiled without the profile.
  add_project_arguments('-fprofile-use=' + pgo, '-mllvm', '-pgso=false', '-Wno-backend-plugin', language: 'cpp')
  # Keeps the hot functions together.
  add_project_link_arguments('-Wl,-z,keep-text-section-prefix', language: 'cpp')
endif

# What a request to the datastore runs, in the server and in coxctl bench, can be optimized where the rest is not.
assert(not get_option('fast_datastore') or get_option('optimization') == '0', '-Dfast_datastore requires -Doptimization=0')
served = get_option('fast_datastore') ? ['optimization=1'] : []
# The sanitized build optimizes the part of that which the simulator and the fuzzers run for minutes.
is_slowly_sanitized = get_option('optimization') == '0' and get_option('b_sanitize') != 'none'
hot = is_slowly_sanitized ? ['optimization=1'] : served
# What is on no request's way is optimized less than the rest.
cold = get_option('optimization') == '0' ? [] : ['optimization=1']
# The code of commands is optimized for size, which compiles faster still.
small = cold == [] ? [] : ['optimization=s']

# Generated messages carry no sanitizer and little optimisation: they are most of what there is to compile and least of what there is to debug.
generated = ['warning_level=0', 'werror=false', 'b_sanitize=none', 'b_ndebug=true', 'debug=false'] + cold

if get_option('b_sanitize') != 'none' and not meson.is_subproject()
  add_project_arguments('-fno-sanitize-recover=all', language: 'cpp')
endif

if get_option('coverage')
  # The counters are mapped from their file, so that those of a killed process are kept.
  add_project_arguments('-fprofile-instr-generate', '-fcoverage-mapping', '-fcoverage-compilation-dir=.',
    '-mllvm', '-runtime-counter-relocation', language: 'cpp')
  add_project_link_arguments('-fprofile-instr-generate', language: 'cpp')
endif

if get_option('fuzz')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'cpp')
  add_project_link_arguments('-fsanitize=fuzzer-no-link', language: 'cpp')
  # A relative path, so that ccache can share objects between checkouts.
  test_dir = run_command('realpath', '--relative-to', meson.project_build_root(), 'test', check: true).stdout().strip()
  add_project_arguments('-fsanitize-coverage-ignorelist=' + test_dir / 'fuzz/unreached.txt',
    '-fsanitize-ignorelist=' + test_dir / 'unsanitized.txt', language: 'cpp')
endif

# For the code behind the API fuzzer. Its input is the decisions of a grammar, so the operands of comparisons do not help it.
untraced = get_option('fuzz') ? ['-fno-sanitize-coverage=trace-cmp'] : []

if get_option('planted_bugs')
  add_project_arguments('-DCOXSWAIN_PLANTED_BUGS', language: 'cpp')
endif

if get_option('b_sanitize').contains('thread')
  # Asio's fences, which ThreadSanitizer does not know; nothing of ours relies on them.
  add_project_arguments(cpp.get_supported_arguments(['-Wno-tsan']), language: 'cpp')
endif

# What there is to build. In another project's build, the libraries alone.
with_store = get_option('kvstore')
with_programs = get_option('programs').require(with_store, error_message: 'the programs need -Dkvstore=true') \
  .disable_auto_if(meson.is_subproject()).allowed()
with_tests = get_option('tests').require(with_programs, error_message: 'the tests need -Dprograms=enabled') \
  .disable_auto_if(meson.is_subproject()).allowed()
has_coroutine_bugs = cpp.get_id() == 'gcc' and cpp.version().version_compare('<13')
if with_programs and has_coroutine_bugs
  clang = find_program('clang++-16', 'clang++-19', 'clang++', required: false)
  error('GCC @0@ miscompiles the coroutines of the programs. Run: CXX=@1@ meson setup @2@\n'.format(cpp.version(),
    clang.found() ? clang.full_path() : 'clang++-16', meson.project_build_root()) +
    'tools/dev setup installs that compiler. With -Dprograms=disabled, GCC builds the libraries alone.')
endif
# Of another project's installation the libraries are no part, but in its own programs.
is_installed = not meson.is_subproject()
# The programs load no shared library, and so run on any Linux.
is_static = with_programs and get_option('prefer_static')
if is_static and host_machine.cpu_family() == 'x86_64'
  # The linker then drops the functions that a program never calls, or has inlined everywhere.
  add_project_arguments('-ffunction-sections', language: 'cpp')
endif

# Of what is built along, from subprojects/, where a system lacks a library.
others = ['werror=false', 'warning_level=0']

own_libraries = get_option('libraries')

dep_threads = dependency('threads')
# Time zones.
dep_absl_time = dependency('absl_time', static: true, include_type: 'system')
dep_boost = dependency('boost', version: '>=1.81', include_type: 'system')
dep_openssl = dependency('openssl', version: '>=3.0', include_type: 'system')
if own_libraries != ''
  # With the system's headers: a later 3.x has the same ABI, and the installed libraries must work with the system's.
  dep_openssl = declare_dependency(dependencies: dep_openssl.partial_dependency(compile_args: true, includes: true),
    link_args: [own_libraries / 'openssl/libssl.a', own_libraries / 'openssl/libcrypto.a'])
endif
dep_nghttp2 = dependency('libnghttp2', include_type: 'system', default_options: others)
dep_spdlog = dependency('spdlog', static: false, include_type: 'system', default_options: others + ['tests=false', 'compile_library=true', 'external_fmt=enabled'])
dep_fmt = dependency('fmt', static: false, include_type: 'system', default_options: others)
if with_programs and dep_fmt.version().version_compare('>=11')
  # fmt::join has moved there, which no build with an earlier fmt would notice in a new file.
  add_project_arguments('-include', 'fmt/ranges.h', language: 'cpp')
endif
if is_static
  # Debian has no archives of these two. Their headers contain the implementations.
  dep_fmt = dep_fmt.partial_dependency(compile_args: true, includes: true)
  dep_spdlog = declare_dependency(compile_args: '-DSPDLOG_FMT_EXTERNAL')
endif
if own_libraries != ''
  dep_isal = declare_dependency(compile_args: '-isystem' + (own_libraries / 'libisal/include'), link_args: own_libraries / 'libisal/libisal.a')
elif with_programs
  dep_isal = dependency('libisal', include_type: 'system')
endif
if with_store
  dep_protobuf = dependency('protobuf', version: '>=3.21', include_type: 'system', default_options: others)
  protoc = find_program('protoc')
  if with_programs and cpp.get_id() == 'gcc'
    # GCC finds a narrowing conversion in each map field that a current protoc generates.
    add_project_arguments('-Wno-conversion', language: 'cpp')
  endif
endif
if own_libraries != ''
  subdir('packaging/leveldb')
elif with_store
  dep_leveldb = cpp.find_library('leveldb', has_headers: 'leveldb/db.h', required: false)
  # It has no pkg-config file, so that Meson would not look for it itself.
  if not dep_leveldb.found() or 'leveldb' in get_option('force_fallback_for') or get_option('wrap_mode') == 'forcefallback'
    dep_leveldb = dependency('leveldb', include_type: 'system', default_options: others)
  endif
  dep_leveldb = [dep_leveldb, cpp.find_library('snappy', has_headers: 'snappy.h')]
endif
# The programs always have it.
etcd_api = with_programs ? true : get_option('etcd_api').require(with_store and not has_coroutine_bugs,
  error_message: 'it needs -Dkvstore=true, and Clang or GCC 13')
dep_json = dependency('boost', version: '>=1.81', modules: ['json'], static: is_static, include_type: 'system', required: etcd_api)
dep_crypt = cpp.find_library('crypt', has_headers: 'crypt.h', required: etcd_api)
with_etcd_api = dep_json.found() and dep_crypt.found()
if with_programs
  dep_re2 = dependency('re2', include_type: 'system', default_options: others)
  # libyaml follows the same rules as the Go parser that Kubernetes uses.
  dep_libyaml = dependency('yaml-0.1', include_type: 'system', default_options: others)
  # Static: only its secretbox is used, and the package needs no further library.
  dep_sodium = dependency('libsodium', static: true, include_type: 'system')
  dep_cli = dependency('CLI11', include_type: 'system', default_options: others)
  # The programs allocate by jemalloc; sanitizers bring their own allocator.
  dep_jemalloc = get_option('b_sanitize') == 'none' ? dependency('jemalloc', required: false, include_type: 'system') : dependency('', required: false)
endif
if with_tests
  dep_gtest = dependency('gtest', main: true, include_type: 'system', default_options: others)
  if dep_gtest.type_name() == 'internal'
    dep_gtest = declare_dependency(dependencies: [dep_gtest, dependency('gtest_main', include_type: 'system', default_options: others)])
  endif
  # Optimizing a test takes longer than running it.
  dep_gtest = declare_dependency(dependencies: dep_gtest, compile_args: ['-O0', '-U_FORTIFY_SOURCE'])
  dep_gmock = dependency('gmock', include_type: 'system', default_options: others)
endif

# Every #include names its file from the top of the tree, so an include line shows the room it reaches into.
inc_root = include_directories('.')

# The one in PATH can be a version manager's script, which starts ten times as slowly.
python = find_program('/usr/bin/python3', version: '>=3.11', native: true, required: false)
if not python.found()
  python = find_program('python3', native: true)
endif

subdir('base')
subdir('net')
subdir('raft')
# It needs nothing of the store.
subdir('kvstore/replica')
if with_store
  subdir('kvstore')
endif
if with_programs
  subdir('api')
  subdir('api/schema')
  subdir('api/kinds')
  subdir('api/client')
  subdir('apiserver')
  subdir('controllers')
  subdir('scheduler')
  subdir('hosts')
  subdir('simulate/hollow')
  subdir('simulate')
  subdir('tools')
endif
subdir('packaging')
if with_tests
  subdir('bench')
  subdir('test')
endif
