#include "hosts/operations/runbook.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/check.h"
#include "hosts/system/shell.h"

namespace tools {

namespace {

using Voter = RunbookFacts::Node;

// Scripts that read `-o json` see these as RunbookStep::where.
constexpr const char* kNewHost = "a new host";
constexpr const char* kRestored = "the restored node";
constexpr const char* kSurvivor = "the surviving node";
constexpr const char* kAffected = "the affected node";
constexpr const char* kOldHosts = "each other old host that is running";

constexpr const char* kAddArbiter =
    " Two voters tolerate no failure, so add a third: `coxctl token create --arbiter` prints the "
    "command for a small host that runs only the datastore.";

std::string label(const Voter& node) {
    return (node.name.empty() ? node.url : node.name) + (node.is_arbiter ? " (arbiter)" : "");
}

std::ptrdiff_t count_arbiters(const RunbookFacts& facts) {
    return std::ranges::count(facts.voters, true, &Voter::is_arbiter);
}

std::vector<std::string> worker_names(const RunbookFacts& facts) {
    std::vector<std::string> out;
    for (const Voter& node : facts.voters)
        if (node.is_worker) out.push_back(node.name);
    return out;
}

// For a join step that replaces those nodes.
std::string advice_on_workers(const std::vector<std::string>& names) {
    if (names.empty()) return "";
    return fmt::format(
        " The command for {} has `--worker`, so install coxswain-node first. A host that keeps the "
        "name keeps the Node. Otherwise, remove the old one with `kubectl delete node`.",
        fmt::join(names, ", "));
}

// The name of a voter other than `except` that has an API server, or "". It prefers this host.
std::string api_node(const RunbookFacts& facts, const std::string& except = "") {
    std::string out;
    for (const Voter& node : facts.voters)
        if (!node.is_arbiter && node.name != except && (out.empty() || node.name == facts.host))
            out = node.name;
    return out;
}

// For a command that needs an API server, in a cluster that has lost no node.
std::string admin_node(const RunbookFacts& facts) {
    const std::string name = api_node(facts);
    return name.empty() ? "a control-plane node" : name;
}

std::string port_flag(const RunbookFacts& facts) {
    return facts.api_port == RunbookFacts().api_port
               ? ""
               : fmt::format(" --api-port {}", facts.api_port);
}

// `origin` is the command that has printed the join command.
RunbookStep join_step(const RunbookFacts& facts, const std::string& where, const char* origin,
                      bool is_arbiter) {
    std::string text = !is_arbiter && !facts.vip.empty() ? "Install haproxy and keepalived. " : "";
    text += fmt::format("Run the join command that `{}` printed", origin);
    if (const std::string flag = port_flag(facts); !flag.empty())
        text += ", and add `" + flag.substr(1) + "`";
    return {where, "", is_arbiter ? "as an arbiter" : "ready: ", text + "."};
}

void add_standby_steps(const RunbookFacts& facts, const std::string& on, const std::string& name,
                       RunbookPage* page) {
    page->steps.push_back({on, "coxctl token create --standby", "coxctl standby"});
    page->steps.push_back(join_step(facts, "the host that takes the place of the standby " + name,
                                    "token create", false));
    page->steps.back().prints = "is replicating the cluster";
}

// The VIP's own load balancers follow the membership.
void add_balancer_step(const RunbookFacts& facts, const std::string& on, const char* reason,
                       RunbookPage* page) {
    if (facts.balancer.empty()) return;
    page->steps.push_back(
        {on, "coxctl haproxy-config --from haproxy.cfg", "backend masters",
         fmt::format("Update the load balancers behind {}{}. First copy their haproxy.cfg here. "
                     "Then install the output there, check it with `haproxy -c`, and reload "
                     "HAProxy. For another kind of load balancer, change its backends by hand.",
                     facts.balancer, reason)});
}

void add_doctor_step(const RunbookFacts& facts, const std::string& on, RunbookPage* page) {
    if (facts.voters.size() == 2)
        page->steps.push_back(
            {on, "coxctl doctor", "Errors: 0", "Expect a warning about two voters."});
    else
        page->steps.push_back({on, "coxctl doctor", "The cluster is healthy."});
}

std::string advice_on_clients(const RunbookFacts& facts) {
    if (!facts.vip.empty() || !facts.balancer.empty())
        return fmt::format(" Workers from coxctl find the nodes through {}.",
                           facts.vip.empty() ? facts.balancer : "the VIP");
    return fmt::format(
        " This cluster has no VIP or load balancer, so clients use the nodes' own addresses. If "
        "one of those is gone, give administrators a new copy of {}/admin.kubeconfig, and change "
        "`server` in kubelet.conf on kubeadm's workers. On a worker from coxctl that reaches none "
        "of its former nodes, run what `coxctl token create --worker` prints.",
        facts.directory);
}

std::string advice_on_voters(const RunbookFacts& facts) {
    if (facts.voters.size() != 2) return "";
    return count_arbiters(facts) == 0
               ? kAddArbiter
               : " Two voters tolerate no failure, so add a control-plane node.";
}

// --- Recoveries, which create a new cluster with the old data

// The flag with which a recovery prints a token for all other nodes that have an API server.
std::string masters_flag(const RunbookFacts& facts) {
    return fmt::format(" --control-plane-nodes {}",
                       std::ssize(facts.voters) - count_arbiters(facts));
}

// For a recovery on a host that has not served the VIP.
void add_vip_step(const RunbookFacts& facts, const std::string& on, RunbookPage* page) {
    if (facts.vip.empty()) return;
    page->steps.push_back(
        {on,
         "coxctl config get | sed 's/^vip:.*/vip: NEW_VIP/' | coxctl config apply --force "
         "/dev/stdin",
         "is complete",
         "NEW_VIP is an unused address in this host's subnet. No node can join before this step. "
         "Afterwards, change `server` in all kubeconfigs, and in kubelet.conf on kubeadm's "
         "workers. On coxctl's workers, run what `coxctl token create --worker` prints.",
         "this host is outside the subnet of the VIP " + facts.vip});
}

// The steps after `command`, which leaves the host `on` as the only member. They restore the shape
// that the cluster had.
void finish_recovery(const RunbookFacts& facts, const std::string& on, const char* command,
                     RunbookPage* page) {
    add_balancer_step(facts, on, ", so that they use only the new cluster", page);
    page->steps.push_back(
        {kOldHosts,
         facts.voters.size() == 1 ? "coxctl leave --force --delete-cluster"
                                  : "coxctl leave --force",
         "is no longer a control-plane node",
         "Do this on standbys too, and on each host that returns later. An old member that "
         "reaches the new cluster stops by itself, gives up any VIP and keeps its data, and "
         "`coxctl start` there names the new cluster. If the command reports that the old cluster "
         "has a quorum, follow `coxctl doctor` to choose between the two."});
    const std::ptrdiff_t arbiters = count_arbiters(facts);
    const std::ptrdiff_t others = std::ssize(facts.voters) - arbiters - 1;
    if (others > 0) {
        page->steps.push_back(join_step(
            facts, others == 1 ? "one other host" : fmt::format("each of {} other hosts", others),
            command, false));
        page->steps.back().text += " After an hour, get a new one from `coxctl token create`";
        page->steps.back().text +=
            worker_names(facts).empty() ? "." : ", and add `--worker` for a host that runs pods.";
        page->steps.back().text += advice_on_workers(worker_names(facts));
    }
    for (std::ptrdiff_t i = 0; i < arbiters; ++i) {
        page->steps.push_back({on, "coxctl token create --arbiter", "coxctl join"});
        page->steps.push_back(join_step(facts, "a host for an arbiter", "token create", true));
    }
    if (others > 0) add_balancer_step(facts, on, " again, so that they use all nodes", page);
    for (const Voter& standby : facts.standbys)
        add_standby_steps(facts, on, standby.name, page);
    add_doctor_step(facts, on, page);
    page->after += advice_on_clients(facts) + advice_on_voters(facts);
}

// `recover` has the host, the command and the text of the first step.
void add_recover_steps(const RunbookFacts& facts, RunbookStep recover, bool may_be_arbiter,
                       RunbookPage* page) {
    const std::string on = recover.where;
    recover.command += masters_flag(facts);
    recover.prints = "ready: ";
    if (may_be_arbiter)
        recover.text +=
            fmt::format("{}On an arbiter, the command turns it into a full control-plane node{}.",
                        recover.text.empty() ? "" : " ",
                        facts.vip.empty() ? "" : ", so install haproxy and keepalived there first");
    page->steps.push_back(std::move(recover));
    if (may_be_arbiter) add_vip_step(facts, on, page);
    page->after = fmt::format(
        "Writes that had not reached {} are lost. Its previous data stays in {}/data-TIME until "
        "you delete it.",
        on, facts.state);
    finish_recovery(facts, on, "recover", page);
}

RunbookPage lost_majority(const RunbookFacts& facts) {
    std::vector<std::string> names(facts.voters.size());
    std::ranges::transform(facts.voters, names.begin(), label);
    RunbookPage page;
    page.name = "lost-quorum";
    page.title = "Quorum is permanently lost, and at least one node survives";
    page.signs = fmt::format(
        "kubectl times out or reports `the datastore has no leader`. A quorum needs {} of the "
        "voters {}. If enough of them may return, wait: the cluster then recovers by itself "
        "without data loss.",
        names.size() / 2 + 1, fmt::join(names, ", "));
    const std::string text = names.size() > 3
                                 ? "If several nodes survive, choose one. The command fails if "
                                   "another has more recent data, and names it."
                                 : "";
    add_recover_steps(facts, {kSurvivor, "coxctl recover", "", text}, count_arbiters(facts) > 0,
                      &page);
    return page;
}

RunbookPage promotion(const RunbookFacts& facts, const Voter& standby) {
    RunbookPage page;
    page.name = "promote-" + standby.name;
    page.title = "All control-plane nodes are lost, and the standby " + standby.name + " survives";
    page.signs =
        "On the standby, `coxctl standby status` reports that no control-plane node responds. It "
        "may report the same after `coxctl recover` on another host, so check that no recovered "
        "cluster is running.";
    page.steps = {{standby.name, "coxctl standby promote" + masters_flag(facts),
                   "ready: ", facts.vip.empty() ? "" : "First install haproxy and keepalived."}};
    add_vip_step(facts, standby.name, &page);
    page.after = "Writes that the standby had not replicated are lost.";
    finish_recovery(facts, standby.name, "standby promote", &page);
    return page;
}

// The flags that an empty host needs to read the bucket. Its files are lost with the nodes.
std::string s3_flags(const S3Options& s3) {
    std::string out;
    const auto add = [&](const char* flag, const std::string& value) {
        if (!value.empty()) out += fmt::format(" --snapshot-s3-{} {}", flag, shell_word(value));
    };
    // The server rejects an endpoint with a password, but config.yaml may still have one.
    add("endpoint", s3.endpoint.find('@') == std::string::npos ? s3.endpoint : "ENDPOINT");
    add("region", s3.region);
    add("addressing", s3.addressing);
    add("credentials-file", "CREDENTIALS");
    if (!s3.ca_file.empty()) add("ca-file", "CA_FILE");
    return out;
}

RunbookStep find_snapshot(const RunbookFacts& facts) {
    const S3Options& s3 = facts.s3;
    if (s3.url.empty())
        return {kNewHost, "", "",
                fmt::format("Fetch the newest snapshot from your backups, as SNAPSHOT. This "
                            "cluster uploads none: each node keeps its own in {}/snapshots.",
                            facts.state)};
    std::string text = "CREDENTIALS is your copy of the bucket's AWS credentials file.";
    if (!s3.ca_file.empty()) text += " CA_FILE has the CA of the S3 server.";
    if (!s3.proxy.url.empty()) text += " Export HTTPS_PROXY, because this cluster uses a proxy.";
    text += " SNAPSHOT is the URL with the highest revision.";
    if (!facts.cluster_id.empty())
        text += fmt::format(
            " The names of scheduled snapshots begin with the cluster's ID, which is {} until a "
            "recovery changes it.",
            facts.cluster_id);
    return {kNewHost, "coxctl snapshot list " + shell_word(s3.url) + s3_flags(s3), s3.url, text};
}

RunbookPage lost_all(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "lost-all";
    page.title = "All control-plane nodes are lost";
    page.signs = "No control-plane node or data directory survives.";
    for (const Voter& standby : facts.standbys)
        page.signs +=
            fmt::format(" If {0} survives, follow promote-{0}, which loses less.", standby.name);
    std::string text = fmt::format(
        "Install coxswain{}. Fetch the cluster key from your backups, as KEY. Each node had it in "
        "{}/cluster.key, and it is never uploaded. A snapshot from before `coxctl revoke keys` or "
        "`revoke node` needs the earlier key, cluster.key.before-N.",
        facts.vip.empty() ? "" : ", haproxy and keepalived", facts.directory);
    if (!facts.outside_files.empty())
        text += fmt::format(" Also put these files in place, because no snapshot has them: {}.",
                            fmt::join(facts.outside_files, ", "));
    const std::vector<std::string> workers = worker_names(facts);
    const bool all_work = std::ssize(workers) == std::ssize(facts.voters) - count_arbiters(facts);
    if (!workers.empty())
        text += all_work ? " Also install coxswain-node, because this host will run pods."
                         : fmt::format(
                               " If this host replaces one that ran pods ({}), install "
                               "coxswain-node, and add `--worker` to `coxctl restore`.",
                               fmt::join(workers, ", "));
    page.steps = {{kNewHost, "", "", text},
                  find_snapshot(facts),
                  {kNewHost,
                   "coxctl restore SNAPSHOT --cluster-key KEY" + masters_flag(facts) +
                       (all_work ? " --worker" : "") + port_flag(facts) +
                       (facts.s3.url.empty() ? "" : s3_flags(facts.s3)),
                   "ready: ",
                   "Check the host's clock first. To rehearse, add `--drill` and stop after this "
                   "step: that copy does not affect the cluster or its backups."}};
    add_vip_step(facts, kRestored, &page);
    page.after = "Writes made after the snapshot are lost.";
    finish_recovery(facts, kRestored, "restore", &page);
    return page;
}

// --- The loss of one member

// Without `lost`, the cluster has no quorum, or no API server through which a host could join.
void recover_without(const RunbookFacts& facts, const Voter& lost, RunbookPage* page) {
    const Voter& other = facts.voters.at(&lost == facts.voters.data() ? 1 : 0);
    const bool has_quorum = facts.voters.size() > 2;
    page->signs = fmt::format(
        "The API is unavailable, because {}. If {} may return, wait: the cluster then recovers by "
        "itself.",
        has_quorum ? "only arbiters remain" : "a quorum needs both voters", lost.name);
    add_recover_steps(facts,
                      {other.name.empty() ? kSurvivor : other.name,
                       has_quorum ? "coxctl recover --force" : "coxctl recover"},
                      other.is_arbiter, page);
}

RunbookPage lost_voter(const RunbookFacts& facts, const Voter& lost) {
    RunbookPage page;
    page.name = "lost-" + lost.name;
    page.title = fmt::format("{}{} ({}) is permanently lost", lost.is_arbiter ? "The arbiter " : "",
                             lost.name, lost.url);
    const std::ptrdiff_t voters = std::ssize(facts.voters);
    if (voters == 2 || voters - count_arbiters(facts) == (lost.is_arbiter ? 0 : 1)) {
        recover_without(facts, lost, &page);
        return page;
    }
    std::string on = api_node(facts, lost.name);
    if (on.empty()) on = "another control-plane node";
    page.signs = fmt::format(
        "kubectl works through the other nodes. There, `coxctl doctor` names {}. If fewer than {} "
        "of the {} voters run, follow lost-quorum instead.",
        lost.name, voters / 2 + 1, voters);
    page.steps = {
        {on,
         fmt::format("coxctl token create {}--replace {}", lost.is_arbiter ? "--arbiter " : "",
                     lost.name),
         "coxctl join",
         voters > 4 ? "If this node is lost too, use another that has an API server." : ""},
        join_step(facts, kNewHost, "token create", lost.is_arbiter)};
    page.steps.back().text +=
        fmt::format(" To reuse {}'s host, run `coxctl leave --force` there first.", lost.name);
    if (lost.is_worker) page.steps.back().text += advice_on_workers({lost.name});
    if (!lost.is_arbiter) add_balancer_step(facts, on, "", &page);
    add_doctor_step(facts, on, &page);
    const std::ptrdiff_t spare = (voters - 1) / 2 - 1;
    page.after = "No data is lost, and the API stays available. Until the new host has joined, " +
                 (spare == 0 ? "another failure ends the quorum."
                             : fmt::format("{} more of the voters may fail.", spare));
    if (!lost.is_arbiter) page.after += advice_on_clients(facts);
    return page;
}

RunbookPage lost_standby(const RunbookFacts& facts, const Voter& lost) {
    const std::string on = admin_node(facts);
    RunbookPage page;
    page.name = "lost-" + lost.name;
    page.title = fmt::format("The standby {} ({}) is permanently lost", lost.name, lost.url);
    page.signs = fmt::format("kubectl works, and `coxctl doctor` names {}.", lost.name);
    page.steps = {{on, "coxctl member remove " + lost.name, "",
                   "To reuse the standby's host, run `coxctl leave --force` there."}};
    add_standby_steps(facts, on, lost.name, &page);
    add_doctor_step(facts, on, &page);
    page.after = "No data is lost, and the quorum is not affected.";
    return page;
}

// --- Faults that lose no node

RunbookPage full_disk(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "full-disk";
    page.title = "A control-plane node's disk is full";
    page.signs =
        "Writes fail with `database space exceeded`, or the log reports `writes are blocked by the "
        "disk`.";
    page.steps = {{kAffected, fmt::format("du -sh {}/*", shell_word(facts.state)), facts.state,
                   "Delete files that are no longer needed, such as old snapshots and the "
                   "data-TIME directories of a recovery."},
                  {kAffected, "coxctl compact REVISION", "compacted revision",
                   "If the datastore itself is too large, first delete objects that you do not "
                   "need. This discards the history before REVISION, which coxctl status shows."},
                  {kAffected, "coxctl defrag", "defragmented=true",
                   "This releases the space of deleted data."},
                  {kAffected, "coxctl alarm disarm", "",
                   "This is needed only if --quota-backend-bytes is set."}};
    page.after =
        "Writes resume automatically once there is free space. No acknowledged write is lost.";
    return page;
}

RunbookPage ended_certificates(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "expired-certificates";
    page.title = "Certificates have expired";
    page.signs =
        "Clients report `certificate has expired`. Running nodes renew their certificates "
        "automatically, so either the nodes were down for a long time or the client uses an old "
        "copy of admin.kubeconfig.";
    page.steps = {{admin_node(facts), "coxctl certs renew", "/master.pem",
                   facts.voters.size() > 1 ? "Repeat this on each control-plane node." : ""},
                  {admin_node(facts), "coxctl certs status", "administrator", ""}};
    page.after =
        fmt::format("Give administrators a new copy of {}/admin.kubeconfig.", facts.directory);
    return page;
}

RunbookPage damage(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "corruption";
    page.title = "A control-plane node reports data corruption";
    page.signs = "The node's log reports `corrupt`.";
    if (facts.voters.size() > 2) {
        page.signs += " The member does not vote until it has been repaired from its peers.";
        page.steps = {
            {kAffected, "coxctl member list", facts.host, "Check that all members are listed."},
            {kAffected, "coxctl hash", "hash=", "After the repair, all hashes are equal."}};
        page.after =
            "If the member does not recover or its disk is failing, run `coxctl leave --force` on "
            "it and follow its lost-NAME page.";
        return page;
    }
    page.signs += " A repair needs a quorum of other voters, which this cluster does not have.";
    page.steps = {{kAffected, "coxctl stop --force", "",
                   fmt::format("Also copy {}/cluster.key and {}/snapshots to another host.",
                               facts.directory, facts.state)}};
    page.after = "Then treat the node as lost, and follow its lost-NAME page.";
    return page;
}

RunbookPage leaked_kubeconfig(const RunbookFacts& facts) {
    return {"leaked-kubeconfig",
            "A kubeconfig has leaked",
            "A kubeconfig with a client certificate is in the wrong hands.",
            {{admin_node(facts), "coxctl revoke user USER", "revoked all certificates",
              "The user of admin.kubeconfig is kubernetes-admin. That file is replaced for you."},
             {admin_node(facts), "coxctl kubeconfig create --user USER --ttl 720h", "kind: Config",
              "Add --group for each of the user's groups, and give the user the output."}},
            "Check the audit log for credentials and bindings that were created with it."};
}

RunbookPage stolen_node(const RunbookFacts& facts) {
    const std::string on = count_arbiters(facts) > 0 ? "a remaining node other than an arbiter"
                                                     : "a remaining control-plane node";
    const std::string effect =
        "The API is unavailable for a few seconds. Running pods are not affected.";
    const bool keeps_quorum = facts.voters.size() > 2;
    RunbookPage page;
    page.name = "stolen-node";
    page.title = "The disk of a control-plane node or standby is in the wrong hands";
    page.signs = "A host or disk was stolen, or was disposed of without being erased.";
    page.steps = {
        {on, keeps_quorum ? "coxctl revoke node NAME --force" : "coxctl revoke keys --force",
         "revoked the old keys",
         keeps_quorum ? effect
                      : "If that host is still a member, first follow its lost-NAME page, because "
                        "this command needs all members. " +
                            effect},
        {on, "coxctl snapshot save SNAPSHOT", "",
         "Back it up, and separately the new " + facts.directory + "/cluster.key."}};
    if (keeps_quorum) add_balancer_step(facts, on, "", &page);
    page.after =
        "Follow the worker-credentials page at once, issue new kubeconfigs, and change the "
        "contents of all Secrets.";
    if (keeps_quorum) page.after += " Then add another host with `coxctl token create`.";
    return page;
}

RunbookPage old_ca(const RunbookFacts& facts) {
    return {"old-ca",
            "A CA must no longer be trusted",
            "Certificates of unknown holders exist, or a policy limits the age of CAs.",
            {{admin_node(facts), "coxctl certs renew --rotate-ca", "/master.pem", ""},
             {admin_node(facts), "coxctl revoke old-cas --force", "revoked the old CAs",
              "First issue new kubeconfigs, and follow the worker-credentials page."}},
            "Repeat the first step of that page, so that kubelets reject the old CA too."};
}

RunbookPage worker_credentials(const RunbookFacts& facts) {
    return {
        "worker-credentials",
        "A worker node needs credentials of the new CA",
        "The CAs were replaced. After a revocation, the node is NotReady. If coxctl has set it up, "
        "run there what coxctl token create --worker prints, instead of these steps.",
        {{"each worker node", "", "",
          "Replace /etc/kubernetes/pki/ca.crt with " + facts.api_ca + " of " + admin_node(facts) +
              "."},
         {admin_node(facts),
          "coxctl kubeconfig create --user system:node:NODE --group system:nodes --ttl 1h",
          "kind: Config", "Save the output on NODE as /etc/kubernetes/bootstrap-kubelet.conf."},
         {"each worker node", "", "",
          "Delete /etc/kubernetes/kubelet.conf and /var/lib/kubelet/pki/kubelet-client-*, and "
          "restart the kubelet."}},
        "The kubelet requests a new certificate and new tokens for its pods. Do all nodes "
        "within five minutes of the first, or the pods of the remaining ones are evicted."};
}

}  // namespace

std::vector<RunbookPage> runbook(const RunbookFacts& facts) {
    CHECK(!facts.voters.empty());
    std::vector<RunbookPage> out;
    if (facts.voters.size() > 1)
        for (const Voter& voter : facts.voters)
            if (!voter.name.empty()) out.push_back(lost_voter(facts, voter));
    for (const Voter& standby : facts.standbys)
        out.push_back(lost_standby(facts, standby));
    const std::size_t next_recovery = out.size();
    if (facts.voters.size() > 1) out.push_back(lost_majority(facts));
    for (const Voter& standby : facts.standbys)
        out.push_back(promotion(facts, standby));
    for (const auto page : {lost_all, full_disk, ended_certificates, damage, leaked_kubeconfig,
                            stolen_node, old_ca, worker_credentials})
        out.push_back(page(facts));
    // The loss of the only voter is the loss of the quorum, and of all control-plane nodes.
    if (facts.voters.size() == 1)
        out.at(next_recovery).aliases = {"lost-" + facts.voters.front().name, "lost-quorum"};
    return out;
}

std::string to_text(const RunbookPage& page) {
    std::string out = fmt::format("# {}\n\n`coxctl runbook {}`", page.title, page.name);
    if (!page.aliases.empty()) out += fmt::format(" (also {})", fmt::join(page.aliases, ", "));
    out += fmt::format(". Symptoms: {}\n", page.signs);
    int number = 0;
    for (const auto& step : page.steps) {
        out += fmt::format("\n{}. On {}{}:", ++number, step.where,
                           step.only_if.empty() ? "" : ", only if " + step.only_if);
        if (!step.text.empty()) out += " " + step.text;
        out += "\n";
        if (!step.command.empty()) out += fmt::format("\n       {}\n", step.command);
        if (!step.prints.empty()) out += fmt::format("\n   It prints `{}`.\n", step.prints);
    }
    return out + "\n" + page.after + "\n";
}

}  // namespace tools
