#include <algorithm>

#include "base/counted.h"
#include "hosts/doctor/checks.h"
#include "hosts/supervisor/quarantine.h"
#include "hosts/supervisor/role_channel.h"
#include "hosts/system/network_probes.h"
#include "hosts/system/shell.h"

namespace tools {

namespace {

RoleCrash crash_at(const std::string& key) {
    return {key.substr(0, key.find('/')), key.substr(key.find('/') + 1)};
}

struct ApiChecks : Checks {
    void run() {
        check_endpoint();
        check_canary(Check::kControllers, kControllersRole.name, facts.controllers);
        check_canary(Check::kScheduler, kSchedulerRole.name, facts.scheduler);
        check_quarantine();
        if (has(facts.kubelets, "the kubelets")) check_kubelets(*facts.kubelets);
        if (has(facts.addons, "the add-ons")) check_addons();
        check_issuers();
        if (has(facts.webhooks, "the webhooks"))
            for (const Webhook& hook : facts.webhooks->hooks)
                check_webhook(hook);
        if (!has(facts.apiservices, "the APIServices")) return;
        for (const auto& [name, reason] : *facts.apiservices)
            add(kWarning, Check::kApiService, name,
                fmt::format("The APIService {} is unavailable: {}", name, reason),
                "Repair its server. If it is obsolete, run " + kubectl + " delete apiservice " +
                    shell_word(name) + ".");
    }

    std::string cure_for_endpoint() const {
        // The API servers themselves reject requests then.
        for (const Finding& f : out.findings)
            if (f.check == Check::kCondition && f.is_error) return f.cure;
        if (facts.vip.empty())
            return "Check the load balancer, and update it with coxctl haproxy-config --from "
                   "haproxy.cfg.";
        for (const Finding& f : out.findings)
            if (f.check == Check::kMember || f.check == Check::kLoss || f.check == Check::kLink ||
                f.check == Check::kVip || f.check == Check::kVrrp)
                return f.cure;
        if (std::ranges::all_of(facts.members,
                                [](auto& m) { return m.report && !m.report->holds_vip; }))
            return "No node holds the VIP. Stop keepalived on any other host that announces it, "
                   "and read the logs in /var/lib/coxswain/vip.";
        const auto sees_vip = [&](bool holds, std::string_view state) {
            return std::ranges::any_of(facts.members, [&](const MemberFacts& m) {
                return m.report && m.report->holds_vip == holds && m.links &&
                       m.links->contains(facts.vip) && m.links->at(facts.vip) == state;
            });
        };
        if (sees_vip(true, kPortOpen) && sees_vip(false, kPortClosed))
            return "The VIP's holder listens, so another host uses that address, or a firewall "
                   "rejects the connections. Compare the MAC addresses with ip neighbor.";
        return fmt::format(
            "Allow TCP to {} on all nodes, and read the logs in /var/lib/coxswain/vip.", facts.vip);
    }

    void check_endpoint() {
        if (facts.endpoint.failed())
            add(kError, Check::kEndpoint, "",
                "admin.kubeconfig does not work: " + facts.endpoint.error(),
                facts.endpoint.failed(base::Code::kNotFound) ? "Run coxctl certs renew."
                                                             : cure_for_endpoint());
        if (!facts.endpoint) return;
        if (facts.endpoint->is_forbidden)
            add(kError, Check::kAdministrators, "", "admin.kubeconfig has no permissions",
                fmt::format("Run coxctl kubeconfig create --user rescue --group system:masters "
                            "--ttl 1m | kubectl --kubeconfig /dev/stdin create clusterrolebinding "
                            "{0} --clusterrole cluster-admin --group {0}.",
                            hosts::kAdminGroup));
        for (const std::string& name : facts.endpoint->unused)
            add(kWarning, Check::kBackend, name,
                fmt::format("{} sends no connections to {}", facts.endpoint->url, name),
                cure_for_endpoint());
        if (facts.vip.empty()) return;
        // Its holder always reaches it.
        Groups errors;
        for (const MemberFacts& m : facts.members) {
            if (m.links && m.links->contains(facts.vip) && !is_reachable(m.links->at(facts.vip)))
                errors[m.links->at(facts.vip)].push_back(m.name);
            if (facts.endpoint->url == "https://" + m.api)
                add(kWarning, Check::kRedundancy, m.name,
                    "Kubeconfigs and workers use the address of " + m.name + " instead of the VIP",
                    "Run coxctl certs renew --add-name " + shell_word(facts.vip) + ".");
        }
        if (!errors.empty())
            add(kWarning, Check::kLink, facts.vip,
                fmt::format("The VIP {} is unreachable: {}", facts.vip, groups_text(errors)),
                cure_for_endpoint());
    }

    void check_canary(Check check, const char* role, const Fact<Canary>& canary) {
        if (!has(canary, std::string("the ") + role, Check::kUncheckedRole) || canary->acted)
            return;
        const std::string problem = fmt::format("The {} did not act on a new object in time", role);
        const std::string& holder = canary->lease_holder;
        if (!holder.empty() && std::ranges::count(facts.members, holder, &MemberFacts::name) == 0)
            return add(kError, check, "",
                       fmt::format("{}. The Lease is held by {:?}, which is not a member", problem,
                                   holder),
                       "Stop that program, and delete its Lease in kube-system.");
        if (facts.crashes && facts.quarantine)
            for (const std::string& key : *facts.crashes)
                if (crash_at(key).role == role && std::ranges::count(*facts.quarantine, key) == 0)
                    return add(kError, check, "",
                               fmt::format("{}, after a crash during {:?}", problem,
                                           crash_at(key).activity),
                               "Correct or delete that object. " + role_cure);
        add(kError, check, "", problem, role_cure);
    }

    void check_quarantine() {
        if (!has(facts.quarantine, "the quarantine")) return;
        for (const auto& key : *facts.quarantine) {
            const RoleCrash crash = crash_at(key);
            add(kError, Check::kQuarantine, crash.activity,
                fmt::format("The control plane skips {:?}, which has crashed the {} twice",
                            crash.activity, crash.role),
                "Correct or delete that object, and run coxctl del" + coxctl_flags + " " +
                    shell_word(kQuarantinePrefix + key) + ".");
        }
    }

    void check_addons() {
        for (const auto& [name, fault] : *facts.addons)
            if (fault.empty())
                add(kWarning, Check::kAddon, name,
                    "The Nodes that coxctl has not set up lack " + name,
                    "Run coxctl addons install.");
            else
                add(kWarning, Check::kAddon, name, name + " " + fault,
                    "Run kubectl -n kube-system describe pods " + name.substr(name.find('/') + 1) +
                        ". If there are none, run kubectl -n kube-system events --types Warning.");
    }

    void check_kubelets(const Kubelets& kubelets) {
        for (const auto& [line, nodes] : kubelets.problems)
            add_worker_problem(nodes, line);
        if (const auto& down = kubelets.not_ready; !down.empty())
            add(kWarning, Check::kNodes, "",
                fmt::format("{} of {} {} not ready, such as {}", down.size(),
                            base::counted(down.size() + kubelets.ready.size(), "Node"),
                            down.size() == 1 ? "is" : "are", down.front()),
                "Run " + kubectl + " describe node " + shell_word(down.front()) + ".");
        if (kubelets.cordoned > 0 && kubelets.cordoned == kubelets.ready.size())
            add(kWarning, Check::kNodes, "cordoned",
                "All ready Nodes are cordoned, so new pods stay Pending",
                "Run " + kubectl + " uncordon " + shell_word(kubelets.ready.front()) + ".");
        if (has(facts.kubelet_errors, "the connections to the kubelets"))
            for (const auto& [node, error] : *facts.kubelet_errors)
                add(kWarning, Check::kNodes, node,
                    fmt::format("kubectl logs and exec fail on {}: {}", node, error),
                    "Check the route from the control plane to its kubelet, and look for its "
                    "serving certificate in kubectl get csr.");
        const auto release = api::parse_release(facts.kubernetes);
        if (!release) return;  // the check of config.yaml reports it
        const int ours = release->minor;
        for (const auto& [version, nodes] : kubelets.by_version)
            if (const int minor = api::release_of_version(version).value_or(api::Release()).minor;
                minor > 0 && (minor > ours || minor < ours - api::kMaxKubeletSkew))
                add(kWarning, Check::kKubelet, version,
                    fmt::format("The unsupported kubelet {:?} runs on {} of the Nodes, such as {}",
                                version, nodes.size(), nodes.front()),
                    fmt::format("Install a kubelet from 1.{} to 1.{}; {} get nodes shows the "
                                "versions.",
                                ours - api::kMaxKubeletSkew, ours, kubectl));
    }

    void check_issuers() {
        for (const MemberFacts& m : facts.members) {
            if (!has(m.probe, "the webhooks and issuers from " + m.name)) continue;
            if (facts.webhooks && m.probe->webhooks.size() < facts.webhooks->servers.size())
                out.skipped.push_back("the route from " + m.name + " to the admission webhooks");
            for (const auto& [issuer, error] : m.probe->issuers)
                if (!error.empty())
                    add(kError, Check::kIssuer, m.name + " " + issuer,
                        fmt::format("{} cannot use the OIDC issuer {}: {}", m.name, issuer, error),
                        "Check the issuer and the route to it, or correct its URL or CA with "
                        "coxctl config apply.");
        }
    }

    void check_webhook(const Webhook& hook) {
        Groups errors;
        for (const MemberFacts& m : facts.members)
            for (const std::size_t i : hook.servers)
                if (m.probe && i < m.probe->webhooks.size() && !m.probe->webhooks[i].empty())
                    errors[m.probe->webhooks[i]].push_back(m.name);
        if (!hook.servers.empty() && errors.empty()) return;
        const std::string cause = hook.servers.empty()
                                      ? "the Service " + hook.service + " has no ready endpoint"
                                      : groups_text(errors);
        add(hook.required, Check::kWebhook, hook.name,
            fmt::format("The webhook {} is unreachable: {}", hook.name, cause),
            "Repair its server or the route to it. If it is obsolete, run " + kubectl + " delete " +
                shell_word(hook.object) + ".");
    }
};

}  // namespace

void diagnose_api(const Checks& checks) {
    ApiChecks{checks}.run();
}

}  // namespace tools
