#include "tools/coxswain/hollow_config.h"

#include <charconv>

#include "hosts/lifecycle/own_address.h"
#include "tools/coxswain/flag.h"
#include "tools/coxswain/flag_values.h"

namespace tools {

void add_flags(CLI::App& app, HollowConfig& c) {
    flag(app, "count", c.count, "how many nodes")->check(CLI::Range(1, 100000));
    flag(app, "name-prefix", c.node_prefix, "nodes are called <prefix>0, <prefix>1, …");
    flag(app, "start-delay-ms", c.start_delay_ms, "from a pod's binding until it runs")
        ->check(CLI::Range(0, 3600000));
    flag(app, "kubelet-address", c.kubelet_address,
         "IP address of this host on which the nodes' kubelets listen; default: a loopback address "
         "for each");
    flag(app, "logs-file", c.logs_file, "what kubectl logs shows of every container");
    flag(app, "exec-file", c.exec_file, "what every command in a container says, and attach shows");
    flag(app, "port-forward-to", c.port_forward_to,
         "where ports of pods lead: a port of this host, or a file that is sent");
    flag(app, "stages", c.stages,
         "files of KWOK's kind Stage, which say what becomes of pods and nodes, and when")
        ->delimiter(',');
}

base::Status check(const HollowConfig& c) {
    if (!c.kubelet_address.empty() && !may_be_own(c.kubelet_address))
        return base::invalid_argument("--kubelet-address: " + c.kubelet_address +
                                      " is no address of this host");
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
