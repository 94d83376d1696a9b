#include "hosts/operations/runbook.h"

#include <fmt/format.h>
#include "hosts/system/shell.h"

namespace tools {

namespace {

constexpr const char* kNewHost = "a new host";
constexpr const char* kBalancers = "the load balancer hosts";

RunbookStep balance(const std::string& on) {
    return {on, "coxctl haproxy-config --from haproxy.cfg", "backend masters",
            fmt::format("First copy the current haproxy.cfg here from {}. Then install the output "
                        "on those hosts and reload HAProxy.",
                        kBalancers)};
}

// The last step of a recovery. Until then, the load balancers know only the recovered node.
void end_recovery(const RunbookFacts& facts, RunbookPage* page) {
    if (!facts.has_vip)
        page->after += " When all nodes have joined, update the load balancers again with `coxctl "
                       "haproxy-config --from haproxy.cfg`: until then, they use only one node.";
    page->after += " Finally, run `coxctl doctor`.";
}

RunbookPage lost_host(const RunbookFacts& facts, const RunbookFacts::Master& lost) {
    const std::string on =
        lost.name == facts.host && facts.masters.size() > 1
            ? (facts.masters[0].name == lost.name ? facts.masters[1].name : facts.masters[0].name)
            : facts.host;
    RunbookPage page;
    page.name = "lost-" + lost.name;
    page.title = fmt::format("{} ({}) is permanently lost", lost.name, lost.url);
    page.signs = fmt::format(
        "kubectl works. On another control-plane node, `coxctl status` shows an error for the "
        "member, and the log reports `cannot connect to peer` with {}'s ID.",
        lost.name);
    page.steps = {{on, "coxctl token create --replace " + lost.name, "coxctl join", ""},
                  {kNewHost, "", "ready: ",
                   fmt::format("Run the printed join command. To reuse {}'s host, run `coxctl "
                               "leave --force` there first.",
                               lost.name)},
                  balance(on)};
    page.after = "No data is lost, and the API stays available.";
    return page;
}

RunbookPage lost_majority(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "lost-majority";
    page.title = "Quorum is permanently lost, and " + facts.host + " survives";
    page.signs =
        "kubectl times out or reports `the datastore has no leader`. If the other nodes may "
        "return, wait: the cluster then recovers by itself without data loss.";
    page.steps = {{facts.host, "coxctl recover", "ready: ", ""}, balance(facts.host)};
    for (const auto& m : facts.masters)
        if (m.name != facts.host)
            page.steps.push_back(
                {m.name, "coxctl leave --force", "is no longer a control-plane node",
                 "Do this as soon as the host returns, because old members that regain quorum "
                 "accept writes. Then run the join command that `recover` printed."});
    for (const auto& standby : facts.standbys)
        page.steps.push_back({standby.name, "coxctl leave --force",
                              "is no longer a control-plane node",
                              "This standby still replicates the old cluster. Afterwards, run here "
                              "the command that `coxctl token create --standby` prints on " +
                                  facts.host + "."});
    page.after = fmt::format(
        "Writes that only the lost nodes had are lost. The previous data stays in {}/data-TIME "
        "until you delete it.",
        facts.state);
    end_recovery(facts, &page);
    return page;
}

RunbookPage promotion(const RunbookFacts& facts, const RunbookFacts::Master& standby) {
    RunbookPage page;
    page.name = "promote-" + standby.name;
    page.title = "All control-plane nodes are lost, and the standby " + standby.name + " survives";
    page.signs =
        "On the standby, `coxctl standby status` reports that no control-plane node responds. It "
        "reports the same after `coxctl recover` on another host, so check that no recovered "
        "cluster is running.";
    page.steps = {{standby.name, "coxctl standby promote", "ready: ", ""}, balance(standby.name)};
    page.after =
        "Writes that the standby had not replicated are lost. Run the printed join command on the "
        "other control-plane hosts. On a node of the old cluster, run `coxctl leave --force` "
        "first, with `--delete-cluster` if it was the only one.";
    end_recovery(facts, &page);
    return page;
}

RunbookPage lost_all(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "lost-all";
    page.title = "All control-plane nodes are lost";
    page.signs = "No control-plane node or data directory survives.";
    page.steps = {
        {kNewHost, "", "",
         fmt::format("Fetch the newest snapshot and the cluster key from your backups. Each node "
                     "kept its snapshots in {}/snapshots and the key in {}/cluster.key. A snapshot "
                     "from before coxctl revoke keys or revoke node needs the earlier key, "
                     "cluster.key.before-N.",
                     facts.state, facts.directory)},
        {kNewHost, "coxctl restore SNAPSHOT --cluster-key KEY", "ready: ", ""},
        balance(kNewHost)};
    page.after =
        "Writes made after the snapshot are lost. Run the join command that `restore` printed on "
        "the other control-plane hosts.";
    end_recovery(facts, &page);
    return page;
}

RunbookPage full_disk(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "full-disk";
    page.title = "A control-plane node's disk is full";
    page.signs =
        "Writes fail with `database space exceeded`, or the log reports `writes are blocked by the "
        "disk`.";
    page.steps = {{facts.host, fmt::format("du -sh {}/*", shell_word(facts.state)), facts.state,
                   "Delete files that are no longer needed, such as old snapshots and the "
                   "data-TIME directories of a recovery."},
                  {facts.host, "coxctl defrag", "defragmented=true",
                   "This releases the space of deleted data."},
                  {facts.host, "coxctl alarm disarm", "",
                   "This is needed only if --quota-backend-bytes is set."}};
    page.after =
        "Writes resume automatically once there is free space. No acknowledged write is lost.";
    return page;
}

RunbookPage ended_certificates(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "ended-certificates";
    page.title = "Certificates have expired";
    page.signs =
        "Clients report `certificate has expired`. Running nodes renew their certificates "
        "automatically, so either the nodes were down for a long time or the client uses an old "
        "copy of admin.kubeconfig.";
    page.steps = {{facts.host, "coxctl certs renew", "/master.pem",
                   "Repeat this on each control-plane node."},
                  {facts.host, "coxctl certs status", "administrator", ""}};
    page.after =
        fmt::format("Give administrators a new copy of {}/admin.kubeconfig.", facts.directory);
    return page;
}

RunbookPage damage(const RunbookFacts& facts) {
    RunbookPage page;
    page.name = "damage";
    page.title = "A control-plane node reports data corruption";
    page.signs =
        "The node's log reports `corrupt`. The member does not vote until it has been repaired "
        "from its peers.";
    page.steps = {
        {facts.host, "coxctl member list", facts.host, "Check that all members are listed."},
        {facts.host, "coxctl hash", "hash=", "After the repair, all hashes are equal."}};
    page.after =
        "If the member does not recover or its disk is failing, run `coxctl leave --force` on it "
        "and follow its lost-NAME page. In a two-member cluster, the other member cannot repair it "
        "alone: follow the lost-majority page.";
    return page;
}

RunbookPage leaked_kubeconfig(const RunbookFacts& facts) {
    return {"leaked-kubeconfig",
            "A kubeconfig has leaked",
            "A kubeconfig with a client certificate is in the wrong hands.",
            {{facts.host, "coxctl revoke user USER", "revoked all certificates",
              "The user of admin.kubeconfig is kubernetes-admin. That file is replaced for you."},
             {facts.host, "coxctl kubeconfig create --user USER --ttl 720h", "kind: Config",
              "Add --group for each of the user's groups, and give the user the output."}},
            "Check the audit log for credentials and bindings that were created with it."};
}

RunbookPage stolen_node(const RunbookFacts& facts) {
    return {"stolen-node",
            "The disk of a control-plane node or standby is in the wrong hands",
            "A host or disk was stolen, or was disposed of without being erased.",
            {{facts.host, "coxctl revoke node NAME --force", "revoked the old keys",
              "The API is unavailable for a few seconds. Running pods are not affected."},
             {facts.host, "coxctl snapshot save SNAPSHOT", "",
              "Back it up, and separately the new " + facts.directory + "/cluster.key."},
             balance(facts.host)},
            "Follow the worker-credentials page at once, issue new kubeconfigs, and change the "
            "contents of all Secrets."};
}

RunbookPage old_ca(const RunbookFacts& facts) {
    return {"old-ca",
            "A CA must no longer be trusted",
            "Certificates of unknown holders exist, or a policy limits the age of CAs.",
            {{facts.host, "coxctl certs renew --authority", "/master.pem", ""},
             {facts.host, "coxctl revoke old-cas --force", "revoked the old CAs",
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
          "Replace /etc/kubernetes/pki/ca.crt with " + facts.api_ca + " of " + facts.host + "."},
         {facts.host,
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
    std::vector<RunbookPage> out;
    if (facts.masters.size() > 1)
        for (const auto& m : facts.masters)
            out.push_back(lost_host(facts, m));
    out.push_back(lost_majority(facts));
    for (const auto& standby : facts.standbys)
        out.push_back(promotion(facts, standby));
    for (const auto page : {lost_all, full_disk, ended_certificates, damage, leaked_kubeconfig,
                            stolen_node, old_ca, worker_credentials})
        out.push_back(page(facts));
    // The VIP's load balancers follow the membership.
    if (facts.has_vip)
        for (RunbookPage& page : out)
            std::erase_if(page.steps, [](const auto& s) { return s.command == balance("").command; });
    return out;
}

std::string to_text(const RunbookPage& page) {
    std::string out = fmt::format("# {}\n\n`coxctl runbook {}`. Symptoms: {}\n", page.title,
                                  page.name, page.signs);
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
