#!/bin/sh
# Installs or upgrades coxswain and coxctl from a release directory that is served at BASE-URL.
set -eu

fail() {
    echo "install.sh: $*" >&2
    exit 1
}

fetch() {
    # Some object stores read a plus sign as a space.
    set -- "$url/$(echo "$1" | sed 's/+/%2B/g')" "$work/$1"
    if command -v curl >/dev/null; then curl -fsSL -o "$2" "$1"; else wget -qO "$2" "$1"; fi || fail "cannot download $1"
}

# In a function, so that a partly downloaded script does nothing.
main() {
    case "$#:${1:-}" in [12]:*://*) ;; *) fail "usage: install.sh BASE-URL [DIRECTORY, by default /usr/local/bin]" ;; esac
    url=${1%/} bin=${2:-/usr/local/bin}
    case $url in
        https://* | file://*) ;;
        *) echo "install.sh: warning: $url is not HTTPS, so anyone on the network path can replace the programs and their checksums" >&2 ;;
    esac
    platform=$(uname -sm | sed 's/Linux /linux-/; s/x86_64/amd64/; s/aarch64/arm64/')
    # On the same file system, so that each program is replaced in one step.
    mkdir -p "$bin" && work=$(mktemp -d "$bin/.coxswain.XXXXXX") || fail "cannot write to $bin"
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM

    fetch SHA256SUMS
    line=$(grep -E "^[0-9a-f]{64}  coxswain-[0-9a-z.+]+-$platform\.tar\.gz$" "$work/SHA256SUMS") || fail "$url has no release for $platform"
    archive=${line##* }
    fetch "$archive"
    (cd "$work" && echo "$line" | sha256sum -c - >/dev/null 2>&1) || fail "$archive does not match its checksum; nothing was changed"
    tar -xzf "$work/$archive" -C "$work"
    version=$("$work/coxswain/coxswain" --version)
    mv -f "$work/coxswain/coxswain" "$work/coxswain/coxctl" "$bin/"
    echo "installed $version in $bin"
    [ ! -e /etc/coxswain/config.yaml ] || echo "To run it, use coxctl restart on one control-plane node at a time."
}

main "$@"
