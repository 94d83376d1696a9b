#include <CLI/CLI.hpp>
#include <cstdlib>

#include "hosts/local/cluster.h"
#include "hosts/node/host_store.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"
#include "tools/usage.h"

namespace tools {

namespace {

using Names = std::vector<std::string>;

base::Result<Names> local_processes() {
    TRY(const Cluster cluster, open_local_cluster());
    Names out{"leader"};
    for (const ClusterMember& member : cluster.members())
        out.push_back(member.name);
    for (const ClusterProcess& process : cluster.processes())
        out.push_back(process.name);
    return out;
}

base::Result<Names> datastore_members() {
    TRY(const Target store, target());
    TRY(const Membership members, known_members(store));
    Names out;
    for (const ClusterNode& node : members.nodes)
        out.push_back(node.name);
    return out;
}

base::Result<Names> runbook_pages() {
    TRY(const MasterHost host, MasterHost::open(host_directory()));
    return runbook_page_names(host);
}

// Calls `list` as a command with those flags of `value` that select a cluster, so that they and
// their variables mean the same as when the completed line runs.
Names list_with_flags(const OpenValue& value, base::Result<Names> (*list)()) {
    const bool is_for_host = value.command.get_option_no_throw("--cluster") == nullptr;
    Names words{"list", "--timeout-ms=1000"};
    if (is_for_host) {
        const std::string directory = variable("COXSWAIN_HOST_DIR", host_directory());
        const auto given = value.flags.find("dir");
        words.push_back("--host-dir=" + (given != value.flags.end() ? given->second : directory));
    }
    for (const char* name : {"cluster", "endpoints", "host-dir", "cacert", "cert", "key-file"})
        if (const auto given = value.flags.find(name); given != value.flags.end())
            words.push_back(std::string("--") + name + "=" + given->second);

    Names out;
    CLI::App app;
    store_command(app, "list", "",
                  [&]() -> base::Status {
                      TRY(out, list());
                      return {};
                  })
        ->get_option("--user")
        ->envname("");  // a name without a password would prompt
    try {
        app.parse(Names(words.rbegin(), words.rend()));
    } catch (const CLI::ParseError&) {
        return {};
    }
    return out;
}

}  // namespace

std::vector<std::string> complete_from_cluster(const OpenValue& value) {
    const std::string command = whole_name(value.command), name = value.option.get_name();
    if (command == "coxctl runbook" && name == "page") return list_with_flags(value, runbook_pages);
    if (command.starts_with("coxctl cluster "))
        return name == "member" ? list_with_flags(value, local_processes) : Names();
    const bool is_member = name == "member" || name == "--promote" || name == "--remove" ||
                           (command == "coxctl token create" && name == "--replace") ||
                           (command == "coxctl revoke node" && name == "name");
    return is_member ? list_with_flags(value, datastore_members) : Names();
}

}  // namespace tools
