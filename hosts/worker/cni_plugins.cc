#include "hosts/worker/cni_plugins.h"

#include <net/if.h>

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "base/file.h"
#include "base/program.h"
#include "hosts/system/log_evidence.h"
#include "hosts/worker/supervisor.h"

namespace tools {

namespace {

// libcni, which every runtime uses, keeps a file here from a sandbox's ADD to its DEL.
constexpr const char* kCniResults = "/var/lib/cni/results";
constexpr const char* kMappings = "/capabilityArgs/portMappings";

// The files of the sandboxes whose ID is in no rule's comment.
std::vector<json::value> without_port_rules(const HostFacts& host) {
    std::vector<json::value> out;
    for (const fs::path& file : entries_of(kCniResults)) {
        auto one = api::parse_json(base::read_file(file).value_or("")).value_or(nullptr);
        // Those of an earlier boot have no interface.
        if (string_at(one, "/networkName") == "coxswain" && !array_at(one, kMappings).empty() &&
            ::if_nametoindex(string_at(one, "/result/interfaces/0/name").c_str()) != 0)
            out.push_back(std::move(one));
    }
    const auto drop_those_in = [&](std::vector<std::string> command) {
        const std::string rules = out.empty() ? "" : run_tool(std::move(command)).value_or("");
        std::erase_if(out, [&](const json::value& one) {
            return rules.find(string_at(one, "/containerId")) != rules.npos;
        });
    };
    drop_those_in({host.program("nft"), "list table ip cni_hostport"});
    // Debian 12's portmap has only this backend.
    drop_those_in({host.program("iptables"), "--wait", "-t", "nat", "-S", "CNI-HOSTPORT-DNAT"});
    return out;
}

}  // namespace

base::Result<json::value> call_cni_plugin(const HostFacts& host, const CniCall& call) {
    const std::string input = std::string(kWorkerRun) + "/cni.json";
    TRY_VOID(update_file(input, call.config));
    const fs::path ipam = host.program("host-local");
    TRY(const auto run, base::run_program({.command = {host.program(call.plugin)},
                                           .environment = {{"CNI_COMMAND", call.verb},
                                                           {"CNI_CONTAINERID", call.sandbox},
                                                           {"CNI_NETNS", call.netns},
                                                           {"CNI_IFNAME", "eth0"},
                                                           {"CNI_PATH", ipam.parent_path()},
                                                           {"PATH", path_variable(host)}},
                                           .input = input},
                                          std::chrono::seconds(30)));
    auto result = api::parse_json(run.output).value_or(nullptr);
    if (run.exit.is_success()) return result;
    return base::unavailable(fmt::format("{} {}: {}", call.plugin, run.exit.text(),
                                         as_clause(string_at(result, "/msg"))));
}

base::Status probe_host_ports(const HostFacts& host) {
    if (without_port_rules(host).empty()) return {};
    return base::unavailable(
        "The rules for a pod's hostPort are missing. The worker adds them again.");
}

base::Status restore_host_ports(const HostFacts& host) {
    base::Status out;
    for (const json::value& one : without_port_rules(host)) {
        json::object config = json::parse(portmap_config()).as_object();
        config["runtimeConfig"] = json::object{{"portMappings", value_at(one, kMappings)}};
        config["prevResult"] = value_at(one, "/result");
        const auto added =
            call_cni_plugin(host, {"portmap", "ADD", string_at(one, "/containerId"),
                                   string_at(one, "/netns"), json::serialize(config)});
        if (!added) out = added.error();
    }
    return out;
}

}  // namespace tools
