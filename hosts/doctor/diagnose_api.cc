#include <algorithm>

#include "hosts/doctor/checks.h"
#include "hosts/doctor/reachability.h"
#include "hosts/supervisor/quarantine.h"
#include "hosts/supervisor/role_channel.h"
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
        diagnose_nodes(*this);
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
        for (const Finding& f : out.findings)
            if (f.check == Check::kMember || f.check == Check::kLoss || f.check == Check::kLink ||
                f.check == Check::kVip || f.check == Check::kVrrp || f.check == Check::kApiServer)
                return f.cure;
        if (!facts.vip.empty()) return cure_for_vip();
        return "An API server is ready at its own address. If that endpoint is a load balancer, "
               "update it with coxctl haproxy-config --from haproxy.cfg.";
    }

    std::string cure_for_vip() const {
        constexpr const char* kReadLogs = "Read the logs in /var/lib/coxswain/vip.";
        const std::string ip = facts.vip.substr(0, facts.vip.rfind(':'));
        if (std::ranges::all_of(facts.members,
                                [](auto& m) { return m.report && !m.report->holds_vip; })) {
            if (!facts.claims.contains(ip) || facts.claims.at(ip).empty())
                return std::string("No node holds the VIP. ") + kReadLogs;
            return fmt::format(
                "No node holds the VIP, but the host with the MAC address {} does. Stop keepalived "
                "there, or give it another address.",
                facts.claims.at(ip).front());
        }
        for (const MemberFacts& holder : facts.members)
            for (const MemberFacts& from : facts.members)
                if (holder.report && holder.report->holds_vip &&
                    port_state(holder.links, facts.vip) == kPortOpen &&
                    is_reachable(port_state(from.links, holder.client)) &&
                    is_blocked(from, facts.vip))
                    return fmt::format(
                        "{0} serves the VIP, and {1} reaches {0} at its own address. Allow TCP to "
                        "{2} on all nodes.",
                        holder.name, from.name, facts.vip);
        return kReadLogs;
    }

    void check_endpoint() {
        if (facts.endpoint.failed())
            add(kError, Check::kEndpoint, "",
                "admin.kubeconfig does not work: " + facts.endpoint.error(),
                facts.endpoint.failed(base::Code::kUnauthenticated) ? "Run coxctl certs renew."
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

    void check_issuers() {
        for (const MemberFacts& m : facts.members) {
            if (!has(m.probe, "the webhooks and issuers from " + m.name)) continue;
            if (facts.webhooks && m.probe->webhooks.size() < facts.webhooks->servers.size())
                out.skipped.push_back("the route from " + m.name + " to the admission webhooks");
            for (const auto& [issuer, error] : m.probe->issuers)
                if (!error.empty())
                    add(kError, Check::kIssuer, m.name + " " + issuer,
                        fmt::format("{} cannot use the OIDC issuer {}: {}", m.name, issuer, error),
                        "Correct that error. coxctl config apply changes the issuer's URL and CA.");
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
            "Correct that error. If the webhook is obsolete, run " + kubectl + " delete " +
                shell_word(hook.object) + ".");
    }
};

}  // namespace

void diagnose_api(const Checks& checks) {
    ApiChecks{checks}.run();
}

}  // namespace tools
