# shellcheck shell=bash
# The build directories, and the Meson options of each.

# configure DIR: sets it up, again if the compiler, the options or the optional libraries have changed.
configure() {
    local dir=$1 options
    local sanitizers=("-Db_sanitize=address,undefined" -Dplanted_bugs=true -Dfuzz=true)
    # With the libraries' -fPIC, the programs share their precompiled headers (tools/run_compiler).
    local flags=-fPIC profile=""
    [[ -n $CONDA || $CXX != *clang* || ! $dir =~ ^build(-arm64)?$ ]] || profile=$(unpack_profile "$dir")
    case $dir in
        # conda-forge has only shared libraries.
        build) options=(-Dtests=disabled)
            [ -n "$CONDA" ] || options=(-Dprefer_static=true -Dlibraries="$(own_libraries)" -Dpgo="$profile") ;;
        # Of up and test.
        build-quick) options=(-Doptimization=0 -Dfast_datastore=true -Db_staticpic=false) flags="" ;;
        build-dev) options=(-Doptimization=0) flags="" ;;
        build-lint) options=(-Doptimization=0) ;;
        build-asan) options=(-Doptimization=0 "${sanitizers[@]}") ;;
        # The warnings are left to build and build-asan.
        build-tsan) options=(-Doptimization=0 -Db_sanitize=thread) flags+=" -w" ;;
        build-races) options=(-Doptimization=1 -Db_sanitize=thread) flags+=" -w -g1" ;;
        # Tracing comparisons does not help a grammar.
        build-fuzz) options=(-Doptimization=1 "${sanitizers[@]}") flags+=" -w -g1 -fno-sanitize-coverage=trace-cmp" ;;
        build-planted) options=(-Dplanted_bugs=true) ;;
        build-coverage) options=(-Doptimization=0 -Dcoverage=true) ;;
        build-train) options=(-Dprefer_static=true -Dlibraries="$(own_libraries)" -Dpgo=generate) ;;
        # The last option and the flag keep variables out of the GOT, of which static glibc can address only 4,096 entries on arm64.
        build-arm64) options=(--cross-file .cache/arm64/cross.ini -Dprefer_static=true -Dlibraries="$PWD/.cache/arm64"
            -Dpgo="$profile" -Dtests=disabled -Db_staticpic=false) flags=-fdirect-access-external-data ;;
    esac
    options+=("-Dcpp_args=$flags ${CXXFLAGS:-}")
    # The edit loop compiles file by file. The few units of the other builds would not repay a header for each target.
    [ "$dir" = build-dev ] || options+=(-Db_pch=false)
    local asked
    asked="$CXX ${options[*]} $(pkg-config --list-package-names 2>/dev/null | grep -xE 'benchmark|grpc\+\+' | sort | xargs || true)"
    if [ "$(cat "$dir/asked" 2>/dev/null)" != "$asked" ] || [ ! -f "$dir/build.ninja" ]; then
        # Only Meson's state is removed: build/ may contain a cluster.
        rm -rf "$dir/meson-private" "$dir/build.ninja"
        meson setup "$dir" "${options[@]}" >&2
        echo "$asked" >"$dir/asked"
    fi
    [[ $dir = build-dev || $dir = build-lint ]] || python3 tools/join_build.py "$dir"
}

# compile DIR TARGET...: a target suite:NAME stands for all that the tests of that Meson suite need.
compile() {
    local dir=$1 targets=("${@:2}")
    configure "$dir"
    if [[ $2 = suite:* ]]; then
        run_ninja "$dir" build.ninja
        read -ra targets < <(python3 tools/run_tests.py --targets "$@")
    fi
    run_ninja "$dir" "${targets[@]}"
}

run_ninja() {
    [ "$(df --output=avail -m "$1" | tail -1)" -ge 2000 ] || fail "a build needs 2 GB of free space in $PWD/$1"
    ninja -j "$JOBS" -C "$@" >&2
}

# release [TARGET...]: builds in build/, as the packages are built.
release() {
    need @compiler
    configure build
    if [ -n "$CONDA" ]; then
        clean_after_update build "$(cat tools/environment.yml)"
    else
        need_own_libraries
        clean_after_update build "$(dpkg-query -W "${LIBRARIES[@]}" libc6-dev "libstdc++-$GCC-dev"; cat "$(own_libraries)"/*/recipe)"
    fi
    compile build "${@:-bin}"
    link_programs build
}

# build/bin links to the binaries that were built last.
link_programs() {
    mkdir -p build/bin
    for p in coxswain coxctl; do [ ! -x "$1/tools/$p" ] || ln -sfr "$1/tools/$p" "build/bin/$p"; done
}

# unpack_profile DIR: prints its name there. Ninja does not track its contents, so each profile has another name.
unpack_profile() {
    local name
    name=$(md5sum <packaging/profile.xz | cut -c1-12).profdata
    if [ ! -f "$1/$name" ]; then
        mkdir -p "$1" && rm -f "$1"/*.profdata
        xz -dc packaging/profile.xz >"$1/partial.profdata" || fail "cannot unpack packaging/profile.xz into $1"
        mv "$1/partial.profdata" "$1/$name"
    fi
    echo "$name"
}

# clean_after_update DIR VERSIONS: packages keep their files' old times, so Ninja alone would link the outdated library.
clean_after_update() {
    [ "$(cat "$1/library-versions" 2>/dev/null)" != "$2" ] || return 0
    if [ -f "$1/library-versions" ]; then
        rm -rf "$1"/packaging/man[18] "$1"/joined/*.pch  # Ninja cannot remove an output that is a directory
        run_ninja "$1" -t clean
    fi
    echo "$2" >"$1/library-versions"
}

own_libraries() { echo "$PWD/.cache/$(dpkg --print-architecture)"; }
need_own_libraries() {
    [ "$(own_libraries)/snappy/version" -nt packaging/make_library ] || build_libraries "$(dpkg --print-architecture)"
}

# build_libraries ARCHITECTURE COMPILER-FLAG...: those that are not Debian's binaries. Each is built again if there is an update.
build_libraries() {
    local name
    for name in openssl libisal leveldb snappy; do
        say "building $name for $1"
        packaging/make_library $name ".cache/$1/$name" "$1" "clang-$LLVM" "${@:2}"
    done
}

# The release binaries for arm64, in build-arm64, with the libraries that packaging/make_sysroot has unpacked.
cross_release() {
    local cache=$PWD/.cache/arm64 libraries=usr/lib/aarch64-linux-gnu
    local root=$cache/sysroot/root
    # Relative to OpenSSL's source directory, because the library records its compiler flags.
    build_libraries arm64 --target=aarch64-linux-gnu --sysroot=../../sysroot/root
    cat >"$cache/cross.ini" <<TEXT
[binaries]
cpp = ['ccache', 'clang++-$LLVM', '--target=aarch64-linux-gnu', '--sysroot=$root']
cpp_ld = 'mold'
ar = 'aarch64-linux-gnu-ar'
pkgconfig = 'pkg-config'
[properties]
sys_root = '$root'
pkg_config_libdir = ['$root/$libraries/pkgconfig', '$root/usr/share/pkgconfig']
boost_includedir = '$root/usr/include'
boost_librarydir = '$root/$libraries'
[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
TEXT
    configure build-arm64
    clean_after_update build-arm64 "$(cat "$cache/sysroot/unpacked")"
    compile build-arm64 bin
}
