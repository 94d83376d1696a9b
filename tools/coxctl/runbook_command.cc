// `coxctl runbook`: gathers the facts of this cluster, and prints its recovery procedures.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>

#include "hosts/node/host_store.h"
#include "hosts/operations/runbook.h"
#include "tools/coxctl/host_commands.h"

namespace tools {

namespace json = boost::json;

namespace {

struct Flags {
    std::string page;
} flags;

// The masters, as far as this one knows them: it must not take a majority to read what to do.
base::Result<RunbookFacts> runbook_facts(const MasterHost& host) {
    RunbookFacts facts;
    facts.host = host.name();
    facts.directory = host.files().directory();
    facts.api_ca = host.files().api_authority();
    facts.state = host.state();
    facts.has_vip = !host.config().value_or(Config()).store.vip.empty();
    TRY(const Target store, host_target(host));
    const auto list = known_members(store);
    if (!list) {
        fmt::print(stderr,
                   "cannot list the datastore members; the runbook covers only this node\n");
        (host.is_standby() ? facts.standbys : facts.masters) = {{host.name(), host.peer_url()}};
        return facts;
    }
    for (const ClusterNode& m : list->nodes)
        if (m.name != fmt::format("{:x}", m.id) && !m.peer_url.empty())
            (m.is_learner ? facts.standbys : facts.masters).push_back({m.name, m.peer_url});
    std::ranges::sort(facts.masters, {}, &RunbookFacts::Master::name);
    std::ranges::sort(facts.standbys, {}, &RunbookFacts::Master::name);
    if (host.is_standby() && !facts.masters.empty()) facts.host = facts.masters[0].name;
    return facts;
}

json::object to_json(const RunbookPage& page) {
    json::array steps;
    for (const auto& s : page.steps)
        steps.push_back(json::object{
            {"where", s.where}, {"command", s.command}, {"prints", s.prints}, {"text", s.text}});
    return {{"name", page.name}, {"title", page.title}, {"steps", std::move(steps)}};
}

base::Status print_runbook(const MasterHost& host) {
    TRY(const RunbookFacts facts, runbook_facts(host));
    json::array chosen;
    std::string text, names;
    for (const auto& page : runbook(facts)) {
        names += (names.empty() ? "" : ", ") + page.name;
        if (!flags.page.empty() && flags.page != page.name) continue;
        text += (text.empty() ? "" : "\n") + to_text(page);
        chosen.push_back(to_json(page));
    }
    if (chosen.empty())
        return base::invalid_argument("no such runbook page: " + flags.page + "; the pages are " +
                                      names);
    return print_result({{"pages", std::move(chosen)}}, text);
}

}  // namespace

void add_runbook_command(CLI::App& app) {
    node_command(app, "runbook", "Print the disaster recovery procedures for this cluster.",
                 print_runbook)
        ->add_option("page", flags.page, "Name of the one page to print. Default: all pages.");
}

}  // namespace tools
