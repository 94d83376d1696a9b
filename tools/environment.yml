# The toolchain of `TOOLCHAIN=conda tools/dev build`. The C++ libraries are close to the versions of Debian 12.
# jemalloc is left out, because conda-forge's does not replace aligned_alloc, and then crashes in free.
channels: [conda-forge, nodefaults]
dependencies:
  - ccache=4.14
  - clangxx=16.0.6
  - cli11=2.3.2
  - fmt=9.1.0
  - gxx_impl_linux-64=12.4.0
  - kubernetes-client=1.34.3
  - isa-l=2.32.1
  - leveldb=1.23
  - libabseil=20220623.0
  - libboost-devel=1.82.0
  - libnghttp2=1.68.1
  - libprotobuf=3.21.12
  - libsodium=1.0.22
  - libxcrypt=4.4.38
  - lld=16.0.1
  - meson=1.7
  - ninja=1.13.2
  - openssl=3.5.9
  - pkg-config=0.29.2
  - python=3.11.17
  - re2=2022.06.01
  - spdlog=1.11.0
  - sysroot_linux-64=2.34
  - yaml=0.2.5
  - zlib=1.3.2
