#include "hosts/worker/pod_addresses.h"

#include "base/file.h"
#include "hosts/system/own_address.h"
#include "hosts/system/progress.h"
#include "hosts/worker/runtime.h"

namespace tools {

base::Status release_leaked_addresses(const WorkerView& view) {
    // The runtime lists a sandbox only once it has started.
    const auto settled = fs::file_time_type::clock::now() - std::chrono::seconds(30);
    TRY(const auto sandboxes, list_sandboxes(view.config.runtime()));
    TRY(const std::string table, run_tool({view.host.program("ip"), "route"}));
    const std::string routes = "\n" + table;
    for (const fs::path& file : entries_of(std::string(kWorkerRun) + "/addresses/coxswain")) {
        const std::string ip = file.filename(), text = base::read_file(file).value_or("");
        const std::string id = text.substr(0, text.find_first_of("\r\n"));
        std::error_code ec;
        if (ip_bytes(ip).empty() || id.starts_with(kProbeSandbox) ||
            std::ranges::count(sandboxes, id) > 0 || routes.find("\n" + ip + " ") != routes.npos ||
            fs::last_write_time(file, ec) > settled || ec)
            continue;
        say("releasing the pod address {}, which has no sandbox", ip);
        TRY_VOID(remove_tree(file));
    }
    return {};
}

}  // namespace tools
