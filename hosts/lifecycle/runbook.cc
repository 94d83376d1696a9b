#include "hosts/lifecycle/runbook.h"

#include <fmt/format.h>
#include "hosts/lifecycle/shell.h"

namespace tools {

namespace {

constexpr const char* kNewHost = "a new host";
constexpr const char* kBalancers = "the load balancers' hosts";

RunbookStep balance(const std::string& on) {
    return {on, "coxctl haproxy-config --from haproxy.cfg", "backend masters",
            fmt::format("Copy the current haproxy.cfg from {} here first. Install the output in "
                        "its place there, and reload HAProxy.",
                        kBalancers)};
}

RunbookPage lost_host(const RunbookFacts& facts, const RunbookFacts::Master& lost) {
    const std::string on =
        lost.name == facts.host && facts.masters.size() > 1
            ? (facts.masters[0].name == lost.name ? facts.masters[1].name : facts.masters[0].name)
            : facts.host;
    RunbookPage page;
    page.name = "lost-" + lost.name;
    page.title = fmt::format("{} ({}) is gone for good", lost.name, lost.url);
    page.signs = fmt::format(
        "kubectl works. `coxctl status` on another master tells of no answer, and the log there "
        "says "
        "`no link to` {}'s id.",
        lost.name);
    page.steps = {
        {on, "coxctl token create --replace " + lost.name, "coxctl join", ""},
        {kNewHost, "", "ready: ",
         fmt::format("Run the line that was printed. {}'s own host will do, after `coxctl leave "
                     "--force` there.",
                     lost.name)},
        balance(on)};
    page.after = "Nothing is lost, and users notice nothing.";
    return page;
}

RunbookPage lost_majority(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "lost-majority";
    page.title = "Most masters are gone for good, and " + facts.host + " is left";
    page.signs =
        "kubectl answers nothing, or `the store has no leader`. Wait if the others may come back: "
        "then nothing has to be done, and nothing is lost.";
    page.steps = {{facts.host, "coxctl recover", "ready: ", ""}, balance(facts.host)};
    for (const auto& m : facts.masters)
        if (m.name != facts.host)
            page.steps.push_back(
                {m.name, "coxctl leave --force", "is no master any more",
                 "As soon as its host comes back: old members that regain a quorum accept writes. "
                 "Then run there the line that `recover` printed."});
    for (const auto& standby : facts.standbys)
        page.steps.push_back({standby.name, "coxctl leave --force", "is no master any more",
                              "This standby still follows the old cluster. Afterwards, run the "
                              "line here that `coxctl token create --standby` prints on " +
                                  facts.host + "."});
    page.after = fmt::format(
        "Writes that only the lost masters had are gone. The data as they were stay in "
        "{}/data-TIME "
        "until you remove them.",
        facts.state);
    return page;
}

RunbookPage promotion(const RunbookFacts::Master& standby) {
    RunbookPage page;
    page.name = "promote-" + standby.name;
    page.title = "All masters are gone, and the standby " + standby.name + " is left";
    page.signs =
        "`coxctl standby status` there says that no master answers. It says the same after `coxctl "
        "recover` on another host: check that no recovered cluster is running.";
    page.steps = {{standby.name, "coxctl standby promote", "ready: ", ""}, balance(standby.name)};
    page.after =
        "Writes that the standby had not got yet are gone. Run the line that was printed on the "
        "hosts of the other masters, after `coxctl leave --force` where there was one.";
    return page;
}

RunbookPage lost_all(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "lost-all";
    page.title = "All masters are gone";
    page.signs = "No master's host, or no data of any, is left.";
    page.steps = {
        {kNewHost, "", "",
         fmt::format("Fetch the newest snapshot (each master had them in {}/snapshots; you have "
                     "copies elsewhere) and the cluster's key (it was {}/cluster.key).",
                     facts.state, facts.directory)},
        {kNewHost, "coxctl restore SNAPSHOT --cluster-key KEY", "ready: ", ""},
        balance(kNewHost)};
    page.after =
        "What was written after the snapshot is gone. Run the line that `restore` printed on the "
        "hosts of the other masters.";
    return page;
}

RunbookPage full_disk(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "full-disk";
    page.title = "A master's disk is full";
    page.signs =
        "Writes are refused with `database space exceeded`, or the log says `writes wait for the "
        "disk`.";
    page.steps = {
        {facts.host, fmt::format("du -sh {}/*", shell_word(facts.state)), facts.state,
         "Remove what is needed no more: old snapshots, data-TIME of a recovery."},
        {facts.host, "coxctl defrag", "defragmented=true", "Gives back what was deleted."},
        {facts.host, "coxctl alarm disarm", "", "Where --quota-backend-bytes is set."}};
    page.after =
        "Writes go on by themselves once there is room. Nothing that was acknowledged is lost.";
    return page;
}

RunbookPage ended_certificates(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "ended-certificates";
    page.title = "Certificates have ended";
    page.signs =
        "`certificate has expired`. Masters that run renew theirs in time, so these were off for "
        "long, or somebody uses an old copy of admin.kubeconfig.";
    page.steps = {
        {facts.host, "coxctl certs renew", "master.pem is new", "The same on each master."},
        {facts.host, "coxctl certs status", "administrator", ""}};
    page.after = fmt::format("Users get a new copy of {}/admin.kubeconfig.", facts.directory);
    return page;
}

RunbookPage damage(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "damage";
    page.title = "A master reports damage";
    page.signs = "Its log says `damaged`; it has no vote until the others have made it good.";
    page.steps = {
        {facts.host, "coxctl member list", facts.host, "All are there."},
        {facts.host, "coxctl hash", "hash=", "Once it is well, all hashes are the same."}};
    page.after =
        "If it does not get well, or the disk is failing: `coxctl leave --force` on its host, and "
        "the page lost-NAME for it. Of two masters the other one cannot make it good alone: the "
        "page lost-majority.";
    return page;
}

}  // namespace

std::vector<RunbookPage> runbook(const RunbookFacts& facts) {
    std::vector<RunbookPage> out;
    if (facts.masters.size() > 1)
        for (const auto& m : facts.masters)
            out.push_back(lost_host(facts, m));
    out.push_back(lost_majority(facts));
    for (const auto& standby : facts.standbys)
        out.push_back(promotion(standby));
    out.push_back(lost_all(facts));
    out.push_back(full_disk(facts));
    out.push_back(ended_certificates(facts));
    out.push_back(damage(facts));
    return out;
}

std::string to_text(const RunbookPage& page) {
    std::string out =
        fmt::format("# {}\n\n`coxctl runbook {}`. Signs: {}\n", page.title, page.name, page.signs);
    int number = 0;
    for (const auto& step : page.steps) {
        out += fmt::format("\n{}. On {}:", ++number, step.where);
        if (!step.text.empty()) out += " " + step.text;
        out += "\n";
        if (!step.command.empty()) out += fmt::format("\n       {}\n", step.command);
        if (!step.prints.empty()) out += fmt::format("\n   It prints `{}`.\n", step.prints);
    }
    return out + "\n" + page.after + "\n";
}

}  // namespace tools
