#include "hosts/operations/keep_cluster.h"

#include <fmt/ranges.h>

#include <future>

#include "hosts/coordination/put_at.h"
#include "hosts/node/cluster_keys.h"
#include "hosts/node/host_store.h"
#include "hosts/node/live_cluster.h"
#include "hosts/node/rivals.h"
#include "hosts/system/http_call.h"

namespace tools {

namespace {

base::Result<LineageMessage> store_choice(const MasterHost& host,
                                          const std::vector<Rival>& rivals) {
    TRY(const Target store, host_target(host));
    TRY(StoredLineage lineage,
        in_context(stored_lineage(store), "only a cluster with a quorum can be kept"));
    const auto keys = cluster_keys(host.files());
    for (const Rival& rival : rivals) {
        if (!keys.contains(rival.key_file))
            return base::not_found("this node has lost the key of the cluster " + rival.cluster);
        TRY_VOID(lineage.extend({.number = rival.number + 1,
                                 .cluster = lineage.cluster,
                                 .command = kKeepCommand,
                                 .node = host.name(),
                                 .client_url = host.client_url(),
                                 .time = std::time(nullptr),
                                 .former_members = rival.members,
                                 .stops = rival.cluster},
                                keys.at(rival.key_file)));
    }
    TRY(const auto put,
        store.call(hosts::put_at(lineage.mod_revision, kLineageKey, json_of<Lineage>(lineage))));
    if (!put.succeeded()) return base::unavailable("the lineage has changed; try again");
    return LineageMessage{lineage, lineage.cluster};
}

// This cluster's members get it too, so that their alarms end at once.
base::Status deliver_choice(const MasterHost& host, const std::vector<Rival>& rivals,
                            const LineageMessage& choice) {
    std::set<std::string> urls = remembered_members(host);
    for (const Rival& rival : rivals)
        for (const std::string& member : rival.members)
            for (std::string& url : lineage_urls(host, member))
                urls.insert(std::move(url));
    net::ClientTls tls = host.tls().client();
    tls.skip_verify = true;
    std::map<std::string, std::future<base::Result<net::Response>>> calls;
    for (const std::string& url : urls)
        calls[url] = std::async(std::launch::async, [&] {
            return http_call(url + std::string(kLineagePath), tls, base::Millis(3000),
                             json_of(choice));
        });
    // If not, this cluster's own API servers reject it too.
    const bool has_current_seal = choice.is_sealed_with(host.files().cluster_key().value_or(""));
    for (auto& [url, call] : calls) {
        const auto response = call.get();
        const auto theirs = decode_json_text<LineageMessage>(response ? response->text() : "", url);
        const bool has_claim = theirs && !theirs->claim.empty() &&
                               std::ranges::count(rivals, theirs->cluster, &Rival::cluster) > 0;
        if (has_claim || (has_current_seal && response && response->status == 403))
            return failed_precondition(fmt::format(
                "the other cluster keeps serving at {}, because its keys were replaced or it was "
                "chosen later. To end it, run coxctl leave --force --delete-cluster on its nodes",
                url));
    }
    return {};
}

}  // namespace

base::Status keep_this_cluster(const MasterHost& host, bool dry_run) {
    TRY_VOID(check_not_replaced(host.data_dir()));
    const std::vector<Rival> rivals = read_rivals(host.data_dir());
    if (rivals.empty() || !host.runs())
        return failed_precondition(
            "this node knows of no second cluster; run the command on a node for which coxctl "
            "doctor reports one");
    if (dry_run) {
        for (const Rival& rival : rivals)
            fmt::print("stop the cluster {} at {}\n", rival.cluster,
                       fmt::join(rival.members, ", "));
        return {};
    }
    TRY(const LineageMessage choice, store_choice(host, rivals));
    TRY_VOID(deliver_choice(host, rivals, choice));
    for (const Rival& rival : rivals)
        say("the cluster {} stops, and its nodes keep their data. Run coxctl doctor on each for "
            "the way back into this cluster",
            rival.cluster);
    return {};
}

}  // namespace tools
