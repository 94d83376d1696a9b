// `coxctl runbook`: gathers the facts of this cluster, and prints its recovery procedures.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>

#include "hosts/node/host_store.h"
#include "hosts/node/live_cluster.h"
#include "hosts/node/member_roles.h"
#include "hosts/operations/runbook.h"
#include "hosts/settings/spec.h"
#include "hosts/worker/worker_host.h"
#include "tools/coxctl/host_commands.h"

namespace tools {

namespace {

// Needs no quorum. If this node's member is down, it asks the others that this host remembers.
void read_members(const MasterHost& host, RunbookFacts* facts) {
    TextByName workers;
    const auto ask = [&](const std::vector<std::string>& urls) -> base::Result<Membership> {
        TRY(const Target store, host_target(host, urls));
        TRY(Membership members, known_members(store));
        workers = recorded_workers(store).value_or(TextByName());
        return members;
    };
    std::set<std::string> others = remembered_members(host);
    others.erase(host.client_url());
    auto list = ask({host.client_url()});
    if ((!list || list->nodes.empty()) && !others.empty())
        list = ask({others.begin(), others.end()});
    if (list) {
        facts->cluster_id = fmt::format("{:016x}", list->cluster_id);
        for (const ClusterNode& node : list->nodes)
            if (node.name != fmt::format("{:x}", node.id) && !node.peer_url.empty())
                (node.is_learner ? facts->standbys : facts->voters)
                    .push_back(
                        {.name = node.name, .url = node.peer_url, .is_arbiter = node.is_arbiter});
    }
    if (facts->voters.empty()) {
        say("warning: no member responds, so the runbook lacks the names of the other nodes, and "
            "their standbys");
        facts->standbys.clear();
        (host.is_standby() && !others.empty() ? facts->standbys : facts->voters)
            .push_back({.name = host.name(), .url = host.peer_url()});
        for (const std::string& url : others)
            facts->voters.push_back({.url = url});
    }
    for (RunbookFacts::Node& node : facts->voters)
        node.is_worker = node.name == host.name() ? has_worker(host.files().directory())
                                                  : !node.is_arbiter && workers.contains(node.name);
    std::ranges::sort(facts->voters, {}, &RunbookFacts::Node::name);
    std::ranges::sort(facts->standbys, {}, &RunbookFacts::Node::name);
}

// The URL in kubeconfigs, unless it is that of the VIP or of a node. Otherwise "".
std::string separate_balancer(const hosts::Keyring& keyring, const RunbookFacts& facts) {
    if (!facts.vip.empty()) return "";
    const std::string url = hosts::api_url(keyring, "");
    const auto shared = net::Endpoint::parse(url);
    const auto is_own_address = [&](const RunbookFacts::Node& node) {
        const auto own = net::Endpoint::parse(node.url);
        return own && own->host == shared->host && shared->port == facts.api_port;
    };
    return shared && std::ranges::none_of(facts.voters, is_own_address) ? url : "";
}

// The runbook is needed when things are broken, so an unreadable file only makes it less specific.
RunbookFacts runbook_facts(const MasterHost& host) {
    RunbookFacts facts;
    facts.host = host.name();
    facts.directory = host.files().directory();
    facts.api_ca = host.files().api_authority();
    facts.state = host.state();
    if (const auto api = net::Endpoint::parse(host.api_url())) facts.api_port = api->port;
    read_members(host, &facts);
    if (const auto config = host.config()) {
        facts.vip = config->store.vip;
        facts.s3 = config->store.snapshot_s3;
        facts.s3.proxy = config->api.proxy();
        for (const std::string& file :
             {config->api.encryption.file, facts.s3.credentials_file, facts.s3.ca_file})
            if (!file.empty() && !file.starts_with(facts.directory + kInstalledFiles))
                facts.outside_files.push_back(file);
    } else {
        say("warning: the runbook lacks any VIP and bucket: {}", config.error().message);
    }
    if (const auto keyring = host.files().open_keyring())
        facts.balancer = separate_balancer(*keyring, facts);
    else
        say("warning: the runbook lacks any load balancer: {}", keyring.error().message);
    return facts;
}

json::object to_json(const RunbookPage& page) {
    json::array steps;
    for (const RunbookStep& step : page.steps)
        steps.push_back(json::object{{"where", step.where},
                                     {"command", step.command},
                                     {"prints", step.prints},
                                     {"text", step.text},
                                     {"onlyIf", step.only_if}});
    return {{"name", page.name},
            {"title", page.title},
            {"symptoms", page.signs},
            {"steps", std::move(steps)},
            {"after", page.after}};
}

// `wanted` is a page's name, or "" for all pages.
base::Status print_runbook(const MasterHost& host, const std::string& wanted) {
    json::array chosen;
    std::string text, names;
    for (const RunbookPage& page : runbook(runbook_facts(host))) {
        names += (names.empty() ? "" : ", ") + page.name;
        if (!wanted.empty() && wanted != page.name && std::ranges::count(page.aliases, wanted) == 0)
            continue;
        text += (text.empty() ? "" : "\n") + to_text(page);
        chosen.push_back(to_json(page));
    }
    if (chosen.empty())
        return base::invalid_argument("no such runbook page: " + wanted + "; the pages are " +
                                      names);
    return print_result({{"pages", std::move(chosen)}}, text);
}

}  // namespace

std::vector<std::string> runbook_page_names(const MasterHost& host) {
    std::vector<std::string> out;
    for (const RunbookPage& page : runbook(runbook_facts(host)))
        out.push_back(page.name);
    return out;
}

void add_runbook_command(CLI::App& app) {
    static std::string page;
    node_command(app, "runbook", "Print the disaster recovery procedures for this cluster.",
                 [](const MasterHost& host) { return print_runbook(host, page); })
        ->add_option("page", page, "Name of the one page to print. Default: all pages.");
}

}  // namespace tools
