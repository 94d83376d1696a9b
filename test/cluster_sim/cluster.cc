#include "test/cluster_sim/cluster.h"

#include <thread>

#include "api/codec/yaml.h"
#include "apiserver/admission/allocation.h"
#include "apiserver/admission/config.h"
#include "apiserver/local_client.h"
#include "apiserver/server.h"
#include "controllers/manager.h"
#include "scheduler/scheduler.h"
#include "simulate/store.h"
#include "test/cluster_sim/invariants.h"
#include "test/cluster_sim/user.h"

namespace cluster_sim {
namespace {

constexpr apiserver::PortRange kNodePorts{30000, 30003};
constexpr int kMaxRevisions = 5000;
// Above the longest backoff of a work queue.
constexpr base::Millis kLongestBackoff = 17min;
constexpr base::Millis kSettleLimit = 60min;

// Stands for the CA and for every issued certificate. Nothing verifies it.
constexpr const char* kCertificate = R"(-----BEGIN CERTIFICATE-----
MIIBMjCB5aADAgECAhRRZzGm9YhOkW6ueq/R47jB4X0gnDAFBgMrZXAwDjEMMAoG
A1UEAwwDc2ltMCAXDTI2MTIyNzA2MzUyNloYDzIxMjYxMjAzMDYzNTI2WjAOMQww
CgYDVQQDDANzaW0wKjAFBgMrZXADIQBWWHTS3KAlaNoej5QbjF/Ridg9JHCTn3W0
lgzFCEiUAaNTMFEwHQYDVR0OBBYEFHgAc5yntu5WcneyjRD1henLSO+EMB8GA1Ud
IwQYMBaAFHgAc5yntu5WcneyjRD1henLSO+EMA8GA1UdEwEB/wQFMAMBAf8wBQYD
K2VwA0EA9nq64IRtOdtFXWEhJ1mE0GRvOhjdINaiEWQFVyIKokwlQkWAOt0OQ2HY
/X7+Ej8N0idgYyCzSqP54TSDsl4RAg==
-----END CERTIFICATE-----
)";

constexpr const char* kProfiles = R"(
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
- schedulerName: default-scheduler
- schedulerName: packing
  pluginConfig: [{name: NodeResourcesFit, args: {scoringStrategy: {type: MostAllocated}}}]
- schedulerName: ratio
  pluginConfig:
  - name: NodeResourcesFit
    args:
      scoringStrategy:
        type: RequestedToCapacityRatio
        requestedToCapacityRatio: {shape: [{utilization: 0, score: 0}, {utilization: 100, score: 9}]}
- schedulerName: custom
  plugins: {score: {enabled: [{name: NodeAffinity, weight: 5}], disabled: [{name: ImageLocality}]}}
  pluginConfig:
  - name: NodeResourcesFit
    args: {scoringStrategy: {type: LeastAllocated, resources: [{name: cpu}, {name: example.com/gpu}]}}
  - name: NodeResourcesBalancedAllocation
    args: {resources: [{name: cpu}, {name: memory}, {name: example.com/gpu}]}
  - name: PodTopologySpread
    args:
      defaultingType: List
      defaultConstraints:
      - {maxSkew: 2, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}
  - name: NodeAffinity
    args:
      addedAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
          - matchExpressions: [{key: rack, operator: DoesNotExist}]
          - matchFields: [{key: metadata.name, operator: In, values: [n1]}]
)";

apiserver::ApiServerOptions server_options() {
    apiserver::ApiServerOptions out;
    out.service_ranges = *api::parse_ranges("10.96.0.0/28,fd00:96::/124");
    auto admission = std::make_shared<apiserver::AdmissionConfig>();
    admission->node_ports = kNodePorts;
    out.admission = admission;
    out.bootstrap_interval = 1h;
    return out;
}

base::Task<bool> presumed_gone() {
    co_return true;
}

bool makes_room_or_binds(const Change& change) {
    return change.kind == "Pod" &&
           (change.starts_deletion() || api::as<Pod>(*change.before).spec().nodename() !=
                                            api::as<Pod>(change.object()).spec().nodename());
}

class Cluster {
  public:
    Cluster() {
        for (auto& invariant : workload_invariants(state_, faults_))
            invariants_.push_back(std::move(invariant));
        store_->observe([this](const auto& change) { observe(change); });
        CHECK(server_.start_in_process().has_value());
        CHECK(time_.run_until([this] { return server_.ready(); }, 1min));
        for (const char* role : {"controllers", "scheduler"})
            elect(role);
        for (const char* node : {"n1", "n2", "n3"})
            agents_.set_kubelet(node, "up");
        perform(api::parse_yaml("{apply: {kind: Namespace, metadata: {name: test}}}")->as_object());
        time_.run_for(10s);
        user_.spare_existing();
    }

    Totals play(const Story& story) {
        const auto began = time_.steady_now();
        revisions_ = 0;
        for (const auto& step : story) {
            if (is_verbose()) trace("STEP " + api::json_text(step));
            time_.reseed(number_at(step, "seed"));
            perform(step);
            time_.run_for(base::Millis(number_at(step, "wait")));
        }
        settle(20s);
        check_pending_pods();
        return {store_->trace_hash(), revisions_, (time_.steady_now() - began) / 1s};
    }

    // Performs the steps without checks, and does not wait for the cluster to settle.
    void rehearse(const Story& story) {
        invariants_.clear();
        for (const auto& step : story) {
            perform(step);
            time_.run_for(200ms);
        }
    }

  private:
    struct Leader {
        std::shared_ptr<Process> process = std::make_shared<Process>();
        std::map<std::string, std::shared_ptr<api::Client>> clients;
        std::unique_ptr<controllers::Manager> manager;
        std::unique_ptr<scheduler::Scheduler> scheduler;
    };

    void observe(const simulate::Store::Change& stored) {
        auto change = state_.apply(stored.key, stored.after, stored.revision);
        if (!change) return;
        change->actor = faults_.actor_of(*change);
        change->revision = stored.revision;
        if (is_verbose() && change->kind != "Lease") trace(change->describe());
        for (auto& invariant : invariants_)
            invariant(*change);
        if (change->kind == "Lease") return;
        // As upstream, each leader starts a new stabilization window and a new count of evicted
        // pods, and reports that.
        if (expects_silence_ && change->kind != "HorizontalPodAutoscaler" &&
            change->kind != "DeviceTaintRule")
            violated("missed-work", "only a new leader does this: " + change->describe());
        if (change->actor != "kube-scheduler") expects_no_binding_ = false;
        if (expects_no_binding_ && makes_room_or_binds(*change))
            violated("not-scheduled", "only a new leader does this: " + change->describe());
        faults_.forget_rejections();
        if (++revisions_ > kMaxRevisions) violated("write-loop", change->describe());
        if (change->starts_deletion() && (change->actor == "node-controller" ||
                                          change->actor == "device-taint-eviction-controller"))
            faults_.count_taint_eviction();
        last_change_ = *change;
        last_write_ = time_.steady_now();
        agents_.wake();
    }

    std::shared_ptr<api::Client> outsider(const std::string& actor) {
        return faults_.connect(server_.make_client(apiserver::User::internal(actor)), actor,
                               std::make_shared<Process>());
    }

    std::shared_ptr<api::Client> client_of(Leader* leader, const char* component,
                                           std::string_view account) {
        const std::string actor(account.empty() ? component : account);
        auto& client = leader->clients[actor];
        if (!client)
            client =
                faults_.connect(server_.make_client(apiserver::component_user(component, account)),
                                actor, leader->process);
        return client;
    }

    // A candidate takes the Lease at once, as when the holder's presence key has expired.
    template <class Options>
    Options election() {
        Options out;
        out.identity = std::to_string(leaders_.size());
        out.lease = 72h;
        out.renew_deadline = 48h;
        out.retry = 24h;
        out.is_gone = [](const std::string&) { return presumed_gone(); };
        return out;
    }

    void elect(const std::string& role) {
        Leader* leader = current_[role] = &leaders_.emplace_back();
        leader->process->role = role;
        if (role == "scheduler") {
            auto options = election<scheduler::SchedulerOptions>();
            options.configuration = *scheduler::read_configuration(kProfiles);
            leader->scheduler = std::make_unique<scheduler::Scheduler>(
                time_.loop(), client_of(leader, "kube-scheduler", ""), options);
            return leader->scheduler->start();
        }
        auto options = election<controllers::ManagerOptions>();
        options.service_account_client =
            std::bind_front(&Cluster::client_of, this, leader, "kube-controller-manager");
        options.node_grace = kNodeGrace;
        options.root_ca = kCertificate;
        options.token_key = *base::JwsKey::open("HS256", "simulated", "");
        options.sign_certificate = [](const auto&) { return std::string(kCertificate); };
        options.node_ranges = *controllers::node_blocks({.cidrs = {"10.244.0.0/22"}});
        options.settings.terminated_pod_threshold = 4;
        leader->manager = std::make_unique<controllers::Manager>(
            time_.loop(), options.service_account_client(""), options);
        leader->manager->start();
    }

    // A leader that is deposed and has not crashed runs on beside its successor for a while.
    base::Awaitable<void> fail_over(Leader* old, base::Millis downtime) {
        if (!old->process->is_dead) {
            elect(old->process->role);
            (void)co_await base::sleep_for(5s);
        }
        const bool crashed = std::exchange(old->process->is_dead, true);
        if (old->manager) co_await old->manager->stop();
        if (old->scheduler) co_await old->scheduler->stop();
        old->manager.reset();
        old->scheduler.reset();
        if (!crashed) co_return;
        (void)co_await base::sleep_for(downtime);
        elect(old->process->role);
    }

    void replace_leader(const std::string& role, bool crashes, std::int64_t after_writes,
                        base::Millis downtime) {
        Leader* old = current_[role];
        if (!old || !(old->manager ? old->manager->leading() : old->scheduler->leading())) return;
        old->process->on_write = [=, this,
                                  left = std::max<std::int64_t>(after_writes, 1)]() mutable {
            if (--left != 0) return;
            trace("the leader of the " + role + (crashes ? " crashes" : " is deposed"));
            current_[role] = nullptr;
            old->process->is_dead = crashes;
            old->process->knowledge.crashed();
            faults_.add({"failover", role, "", time_.steady_now() + downtime + 1s});
            time_.loop().post([=, this] { tasks_.spawn("failover", fail_over(old, downtime)); });
        };
        if (after_writes == 0) old->process->on_write();
    }

    // kube-apiserver's data has Services without the records that Coxswain allocates by.
    void drop_allocations() {
        for (int port = kNodePorts.first; port <= kNodePorts.last; ++port)
            store_->erase(std::string(apiserver::kNodePortPrefix) + std::to_string(port));
        for (const auto& [name, address] : State::Objects(state_.of("IPAddress")))
            store_->erase(resource_named("IPAddress")->storage_key("", name));
    }

    void inject(const Step& step) {
        const std::string name = text_at(step, "fault");
        const std::string role = text_at(step, "of");
        const base::Millis duration(number_at(step, "ms"));
        if (name == "crash" || name == "depose")
            return replace_leader(role, name == "crash", number_at(step, "after_writes"), duration);
        if (name == "migration") {
            time_.run_for(100ms);  // no allocation is under way
            return drop_allocations();
        }
        if (name == "clock") {
            time_.jump_wall_clock(duration);
            return faults_.add({name, "", "", time_.steady_now()});
        }
        static const std::set<std::string> kTimed = {
            "lag",  "expire",  "unlistable", "lose-responses", "reject",
            "slow", "webhook", "outage",     "aggregated"};
        if (!kTimed.contains(name)) violated("bad-story", "unknown fault " + name);
        std::string kind = text_at(step, "kind");
        if (kind == "any") {
            const auto target = user_.pick(kind, &chance());
            kind = target.object ? target.resource->kind : "Node";
            trace("the fault affects " + kind);
        }
        faults_.add({name, role, kind, time_.steady_now() + duration});
        if (name == "outage")
            for (const char* each : {"controllers", "scheduler"})
                replace_leader(each, true, 0, duration);
    }

    void perform(const Step& step) {
        if (step.contains("fault")) return inject(step);
        if (step.contains("check")) return check_new_leader();
        if (step.contains("load")) return faults_.set_load(number_at(step, "load"));
        if (step.contains("kubelet") && step.contains("node"))
            return agents_.set_kubelet(text_at(step, "node"), text_at(step, "kubelet"));
        if (step.contains("kubelet"))
            return agents_.set_zone(text_at(step, "zone"), text_at(step, "kubelet"));
        if (!step.contains("container")) return tasks_.spawn("user", user_.perform(step));
        if (const auto pod = user_.pick("Pod", &chance()).object)
            agents_.set_container(api::meta_of(*pod).uid(), text_at(step, "container"));
    }

    // Lets the faults end, and waits until the work is done and only Leases changed for `quiet`.
    void settle(base::Millis quiet) {
        trace("settling");
        agents_.set_zone("", "up");
        const auto limit = time_.steady_now() + kSettleLimit + quiet;
        for (base::Millis pause = 5s;; pause = std::min<base::Millis>(pause * 2, 3min)) {
            time_.run_for(pause);
            tasks_.spawn("user", user_.withdraw(faults_.has_eviction_loop()));
            time_.run_for(2s);
            const auto now = time_.steady_now();
            const bool is_quiet = now > std::max(last_write_, faults_.end()) + quiet;
            if (!is_quiet && now > limit) violated("never-quiet", last_change_.describe());
            if (!is_quiet) continue;
            const auto unsettled = find_unsettled(state_, faults_);
            if (!unsettled) return;
            if (now > limit) violated(unsettled->rule, unsettled->detail);
        }
    }

    // A new leader looks at everything, so it finds the work that its predecessor overlooked.
    void check_new_leader() {
        // Timers run on the monotonic clock, but a new leader derives them from timestamps.
        if (faults_.had("clock", "", {})) return;
        settle(kLongestBackoff);
        expects_silence_ = true;
        replace_leader("controllers", true, 0, 0ms);
        time_.run_for(5s);
        expects_silence_ = false;
    }

    // A new leader tries each pod with fresh caches, so it places those that fit.
    void check_pending_pods() {
        if (std::ranges::none_of(state_.all<Pod>(), [](const auto& pod) {
                return is_active(*pod) && pod->spec().nodename().empty();
            }))
            return;
        expects_no_binding_ = true;
        replace_leader("scheduler", true, 0, 0ms);
        time_.run_for(5s);
    }

    base::VirtualTime time_{1};
    std::shared_ptr<simulate::Store> store_ = std::make_shared<simulate::Store>(time_);
    apiserver::ApiServer server_{time_.loop(), store_, server_options()};
    base::TaskGroup tasks_{time_.loop()};
    State state_;
    Faults faults_{state_};
    Agents agents_{time_.loop(), state_, outsider("agent")};
    User user_{state_, outsider("user"), outsider("evictor")};
    std::vector<Invariant> invariants_ = data_invariants(state_, faults_, agents_);
    std::list<Leader> leaders_;
    std::map<std::string, Leader*> current_;  // by role; null during a failover
    Change last_change_;
    Time last_write_;
    std::int64_t revisions_ = 0;  // without Leases
    bool expects_silence_ = false;
    bool expects_no_binding_ = false;
};

}  // namespace

void warm_up(const Story& story) {
    // A thread has only one virtual clock.
    std::thread([&] {
        static auto* cluster = new Cluster();
        cluster->rehearse(story);
    }).join();
}

std::function<Totals(const Story&)> start_cluster() {
    static auto* cluster = new Cluster();
    return std::bind_front(&Cluster::play, cluster);
}

}  // namespace cluster_sim
