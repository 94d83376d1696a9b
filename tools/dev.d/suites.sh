# shellcheck shell=bash
# Runs the benchmarks and the long suites that suites.txt lists.

list_suites() { awk -F'|' -v command="$1" '$1 == command { printf "      %-17s %s\n", $2, $5 }' tools/dev.d/suites.txt; }

# run_suite COMMAND DIRECTORY [NAME] ARGUMENT...: without a name, the command's first suite.
run_suite() {
    local command=$1 directory=$2 name="" row needs program
    shift 2
    [[ ${1:--} = -* ]] || { name=$1; shift; }
    row=$(grep -m1 -F "$command|${name:+$name|}" tools/dev.d/suites.txt) || usage "$command has no suite '$name'; see tools/dev help"
    IFS='|' read -r _ name needs program _ <<<"$row"
    # shellcheck disable=SC2086
    need $needs
    case $command/$name in
        */facts | */libraries | */metrics-server | */micro | */packages | */plain-build | */toolchains) ;;
        bench/*) need @clients; release bin bench/{api_load,balancers,flood,floors,grpc_echo} ;;
        *) need @clients; release ;;
    esac
    [[ ${program:=$name.py} != *.py ]] || exec python3 "$directory/$program" "$@"
    "$program" "$@"
}

run_micro() { release bench/micro/micro; build/bench/micro/micro "$@"; }
run_emulation() { KUBERNETES_VERSION=${KUBERNETES_VERSION:-1.34} python3 test/conformance/emulation.py "$@"; }
run_patroni() { python3 test/integration/replace_etcd_test.py --patroni; }
run_load() { test/integration/in_own_network python3 test/conformance/load.py "$@"; }

run_plain_build() {
    unset CXX_LD CCACHE_PREFIX PYTHONPATH
    [ -f build-plain/build.ninja ] || CXX=clang++-$LLVM meson setup build-plain
    meson test -C build-plain "$@"
}

run_tutorial() {
    rm -rf build/tutorial
    cmd_package build/tutorial
    need_node_package build/tutorial
    python3 test/conformance/nodes/tutorial.py build/tutorial
}

run_operations() {
    local file bad=0
    for file in test/integration/{balancer,cluster_spec,host_sequences,restore_in_place,runbook}_test.py \
        test/conformance/operations/{alerts,doctor_faults,large_and_bad_objects,renewal,under_systemd}.py; do
        test/integration/in_own_network python3 "$file" --long || bad=1
    done
    python3 test/integration/migration_test.py 2 --chain || bad=1
    python3 test/integration/migration_test.py 3 --raise || bad=1
    python3 test/integration/migration_test.py 2 --external-ca || bad=1
    return $bad
}

# What authors of operators install, unchanged, on clusters of ours.
OPERATORS=(controller-runtime metrics-server kubebuilder kubebuilder-run cert-manager kueue cloud-controller knative gatekeeper)
run_operators() {
    local name bad=0
    for name in "${@:-${OPERATORS[@]}}"; do
        [[ " ${OPERATORS[*]} " = *" $name "* ]] || usage "unknown operator '$name'; expected one of: ${OPERATORS[*]}"
        say "$name"
        [ "$name" != kueue ] || need @nodes @node_package
        python3 "test/conformance/operators/${name//-/_}.py" || bad=1
    done
    return $bad
}
