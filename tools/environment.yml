# The toolchain of TOOLCHAIN=conda. `tools/dev conformance toolchains` builds with the newest version of each package.
# jemalloc is left out, because conda-forge's does not replace aligned_alloc, and then crashes in free.
channels: [conda-forge, nodefaults]
dependencies:
  - ccache=4.14
  - clangxx=23.1.3
  - cli11=2.7.2
  - fmt=12.1.0
  - gmock=1.17.0
  - gxx=16.2.0
  - isa-l=2.32.1
  - kubernetes-client=1.34.3
  - leveldb=1.23
  - libabseil=20260526.0
  - libboost-devel=1.91.0
  - libnghttp2=1.68.1
  - libprotobuf=7.35.1
  - libsodium=1.0.22
  - libxcrypt=4.4.38
  - meson=1.12.0
  - mold=2.40.4
  - ninja=1.13.2
  - openssl=3.6.5
  - pkg-config=0.29.2
  - python=3.13
  - re2=2025.11.05
  - spdlog=1.17.0
  - sysroot_linux-64=2.34
  - yaml=0.2.5
  - zlib=1.3.2
