# A compiler and all libraries, for a build without root on any Linux (docs/install.md).
name: coxswain
channels: [conda-forge]
dependencies:
  - clangxx_linux-64=19.1
  - sysroot_linux-64=2.34
  - meson=1.9
  - pkg-config
  - git
  - cli11=2.4
  - jemalloc=5.3
  - leveldb=1.23
  - libabseil=20240722
  - libboost-devel=1.86
  - libnghttp2=1.67
  - libprotobuf=3.21.12
  - libsodium=1.0.20
  - libxcrypt=4.4
  - lz4-c=1.10
  - openssl=3.5
  - re2=2024.07.02
  - spdlog=1.17
  - yaml=0.2.5
  - zlib=1.3
