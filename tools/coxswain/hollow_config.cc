#include "tools/coxswain/hollow_config.h"

#include <charconv>

#include "api/selector.h"
#include "hosts/system/own_address.h"
#include "tools/coxswain/flag.h"
#include "tools/coxswain/flag_values.h"

namespace tools {

void add_flags(CLI::App& app, HollowConfig& c) {
    flag(app, "count", c.count, "Number of simulated nodes.")->check(CLI::Range(0, 100000));
    flag(app, "name-prefix", c.node_prefix,
         "Prefix of the node names, which are <prefix>0, <prefix>1 and so on.");
    flag(app, "start-delay-ms", c.start_delay_ms,
         "Delay between a pod's binding and its Running status, in milliseconds.")
        ->check(CLI::Range(0, 3600000));
    flag(app, "kubelet-address", c.kubelet_address,
         "IP address of this host on which the simulated kubelets listen. Default: one loopback "
         "address per node.");
    flag(app, "logs-file", c.logs_file,
         "File whose contents kubectl logs returns for every container.");
    flag(app, "exec-file", c.exec_file,
         "File whose contents kubectl exec and kubectl attach return for every container.");
    toggle(app, "only-jobs-end", c.only_jobs_end,
           "Keep pods running that no Job owns, even if their restartPolicy is Never or OnFailure.");
    flag(app, "port-forward-to", c.port_forward_to,
         "Target of kubectl port-forward: a port on this host, or a file whose contents are "
         "returned.");
    flag(app, "stages", c.stages,
         "Files with KWOK Stage objects, which define the lifecycle of pods and nodes.")
        ->delimiter(',');
    toggle(app, "wire", c.wire,
           "Give each node the identities, connections and requests of a kubelet and a kube-proxy. "
           "--cert-file and --key-file then name the CA that signs their client certificates.");
    flag(app, "wire-concurrency", c.wire_concurrency,
         "With --wire, the number of nodes that join, or list again after SIGUSR1, at a time.")
        ->check(CLI::Range(1, 100000));
    flag(app, "wire-report-ms", c.wire_report_ms,
         "With --wire, the interval between lines of measurements on stdout, in milliseconds.")
        ->check(CLI::Range(10, 3600000));
    flag(app, "adopt", c.adopt,
         "Label selector of existing Nodes to simulate, with their own capacity and without a "
         "kubelet API. The annotation hollow/failed=true makes such a node fail.")
        ->excludes("--count", "--name-prefix", "--wire", "--kubelet-address", "--logs-file",
                   "--exec-file", "--port-forward-to");
    flag(app, "nodes-file", c.nodes_file,
         "JSON array of Nodes to register in addition to --count, with their own labels, taints "
         "and capacity.")
        ->excludes("--adopt", "--wire");
}

base::Status check(const HollowConfig& c) {
    if (c.count == 0 && c.nodes_file.empty())
        return base::invalid_argument("--count must be at least 1 without --nodes-file");
    if (const auto selector = api::LabelSelector::parse(c.adopt); !selector)
        return selector.error().with_context("--adopt");
    if (c.wire && !(c.stages.empty() && c.kubelet_address.empty() && c.logs_file.empty() &&
                    c.exec_file.empty() && c.port_forward_to.empty()))
        return base::invalid_argument(
            "--wire cannot be used with --stages, --kubelet-address, --logs-file, --exec-file or "
            "--port-forward-to");
    if (!c.kubelet_address.empty() && !may_be_own(c.kubelet_address))
        return base::invalid_argument("--kubelet-address: " + c.kubelet_address +
                                      " is not an address of this host");
    TRY_VOID(check_file_if_said(c.logs_file, "--logs-file"));
    TRY_VOID(check_file_if_said(c.exec_file, "--exec-file"));
    const std::string& to = c.port_forward_to;
    int port = 0;
    const bool is_port =
        std::from_chars(to.data(), to.data() + to.size(), port).ptr == to.data() + to.size();
    if (to.empty() || (is_port && port > 0 && port < 65536)) return {};
    return check_file(to, "--port-forward-to");
}

}  // namespace tools
