#include "hosts/setup/announce.h"

#include "hosts/balancer/vip.h"
#include "hosts/doctor/doctor.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "hosts/system/shell.h"

namespace tools {

namespace {

void check_after(const MasterHost& host) {
    // It is live before it restarts to catch up with the specification.
    if (!host.serves_api())
        retry_for(base::Millis(10'000), [&] {
            return diagnose(gather_facts(host, {.is_quick = true})).findings.empty();
        });
    if (host.serves_api() && !host.config().value_or(Config()).store.vip.empty())
        retry_for(base::Millis(10'000), [&] { return vip_problem(host).empty(); });
    print_checkup(host.files().directory(), "now");
}

}  // namespace

void say_ready(const MasterHost& host) {
    check_after(host);
    if (host.serves_api())
        say("ready: {}", host.api_url());
    else if (host.is_standby())
        say("{} is replicating the cluster as a standby", host.name());
    else
        say("{} is voting in the cluster as an arbiter", host.name());
}

void warn_without_systemd() {
    if (!has_systemd())
        say("warning: without systemd, nothing starts this node after a reboot or a crash. It "
            "keeps its data, so have your init system run coxctl start");
}

void announce_new_node(const MasterHost& host) {
    warn_without_systemd();
    say_ready(host);
    if (!host.serves_api()) return;
    fmt::print("export KUBECONFIG={}\n", shell_word(host.files().kubeconfig()));
    if (std::getenv("SUDO_USER") != nullptr)
        say("only root can read that file; for your own user, run: sudo cat {} | install -Dm600 "
            "/dev/stdin ~/.kube/coxswain && export KUBECONFIG=~/.kube/coxswain",
            shell_word(host.files().kubeconfig()));
}

}  // namespace tools
