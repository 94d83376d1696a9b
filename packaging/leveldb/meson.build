# The LevelDB and Snappy of the static programs. Debian builds them without a profile, and LevelDB with its assertions.
headers = ['-isystem' + (own_libraries / 'leveldb/source/include'), '-isystem' + (own_libraries / 'snappy/source')]
features = ['-DLEVELDB_PLATFORM_POSIX']
foreach name : ['CRC32C', 'FDATASYNC', 'O_CLOEXEC', 'SNAPPY', 'ATTRIBUTE_ALWAYS_INLINE', 'BUILTIN_CTZ', 'BUILTIN_EXPECT', 'BUILTIN_PREFETCH']
  features += '-DHAVE_' + name
endforeach
# LevelDB indexes past the end of its trailing arrays.
flags = ['-isystem' + (own_libraries / 'leveldb/source'), cpp.get_supported_arguments('-fstrict-flex-arrays=0')]
leveldb_lib = static_library('leveldb', configure_file(input: 'leveldb.cc.in', output: 'leveldb.cc', copy: true),
  cpp_args: [headers, features, flags], override_options: 'b_ndebug=true', dependencies: dep_isal)
dep_leveldb = declare_dependency(link_with: leveldb_lib, compile_args: headers, dependencies: dep_isal)
