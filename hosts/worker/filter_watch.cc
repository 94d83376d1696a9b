#include "hosts/worker/filter_watch.h"

#include <unistd.h>

#include <algorithm>

#include "api/client/http_client.h"
#include "api/client/informer.h"
#include "api/ip.h"
#include "api/proto/networking_v1.pb.h"
#include "base/blocking.h"
#include "base/clock.h"
#include "hosts/system/own_address.h"
#include "hosts/system/remove_tree.h"
#include "hosts/worker/filter_rules.h"
#include "hosts/worker/node_credentials.h"
#include "hosts/worker/supervisor.h"

namespace tools {

namespace {

// In kWorkerState. It exists if the cluster had no policy when the API last responded.
constexpr const char* kNoPolicyMark = "no-policies";
// How long a start waits for the API, before it trusts that mark.
constexpr base::Millis kApiPatience{10'000};

// The pods that run when the gate is created stay connected until kube-router decides. ptp gives
// the host's end of each pair the gateway's address.
base::Result<std::vector<std::string>> pod_interfaces(const ClusterProfile& cluster) {
    const auto pods = api::read_cidr(cluster.pod_cidr);
    TRY(const auto addresses, interface_addresses());
    std::vector<std::string> out;
    for (const InterfaceAddress& one : addresses) {
        api::IpAddress ip{.v4 = one.ip.size() == 4};
        std::ranges::copy(one.ip, ip.bytes.begin());
        if (one.interface.starts_with("veth") && pods && pods->holds(ip))
            out.push_back(one.interface);
    }
    return out;
}

class Watch final : public FilterWatch {
  public:
    Watch() { loop_.start(); }
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;
    ~Watch() override {
        stop_informers();
        loop_.run_and_wait([this] { timer_.cancel(); });
        loop_.stop();
        loop_.join();
    }

    base::Status keep(const WorkerView& view) override {
        // A connection keeps the certificate with which it was opened.
        const std::string inputs = fmt::format(
            "{} {} {}{}", view.cluster.enforces_network_policy, view.cluster.balances_services,
            stamp_of(worker_file("pki/node.pem")), stamp_of(worker_file("pki/ca.crt")));
        const bool is_outdated = inputs != std::exchange(inputs_, inputs);
        if (is_outdated) stop_informers();
        base::Status out;
        loop_.run_and_wait([&] {
            cluster_ = view.cluster;
            nft_ = view.host.program("nft");
            if (is_outdated) start_informers();
            out = restore_tables();
        });
        return out;
    }

    std::optional<bool> has_policies() override {
        std::optional<bool> out;
        loop_.run_and_wait([&] { out = has_policies_; });
        return out;
    }

    bool guards_services() override {
        bool out = false;
        loop_.run_and_wait([&] { out = source_rules_.has_value(); });
        return out;
    }

  private:
    std::unique_ptr<api::Informer> watch(const api::ResourceInfo& resource, const char* fields) {
        net::ClientOptions options{{"127.0.0.1", kBalancerPort}, node_api().tls};
        auto out = std::make_unique<api::Informer>(
            loop_, api::make_http_client(loop_, std::move(options)), resource,
            api::InformerOptions{.field_selector = fields, .max_backoff = base::Millis(1000)});
        // keep() tries again after a failure, and reports it.
        out->on_change([this](const auto&, const auto&) {
            timer_.after(base::Millis(0), [this] { (void)update_tables(); });
        });
        out->start();
        return out;
    }

    void start_informers() {
        if (cluster_.enforces_network_policy)
            policies_ = watch(api::resource_of<api::networking::NetworkPolicy>(), "");
        if (cluster_.balances_services)
            services_ = watch(api::resource_of<api::core::Service>(), "spec.type=LoadBalancer");
    }

    void stop_informers() {
        for (api::Informer* informer : {policies_.get(), services_.get()})
            if (informer != nullptr) base::run_on(loop_, [informer] { return informer->stop(); });
        loop_.run_and_wait([this] {
            timer_.cancel();
            policies_ = nullptr;
            services_ = nullptr;
        });
    }

    base::Status restore_tables() {
        if (!has_gate_ || *has_gate_) has_gate_ = exists(kGateTable);
        if (source_rules_ && !source_rules_->empty() && !exists(kSourceRangeTable))
            source_rules_.reset();
        return update_tables();
    }

    base::Status update_tables() {
        base::Status gate = update_gate();
        TRY_VOID(update_source_ranges());
        return gate;
    }

    base::Status update_gate() {
        const std::string mark = worker_file(kNoPolicyMark);
        if (policies_ == nullptr || policies_->has_synced()) {
            const bool has_any = policies_ != nullptr && policies_->size() > 0;
            if (std::exchange(has_policies_, has_any) != has_any)
                (void)(has_any ? remove_tree(mark) : update_file(mark, ""));
        }
        // Static pods run without the API.
        const bool is_wanted = has_policies_.value_or(
            base::steady_now() < started_ + kApiPatience || ::access(mark.c_str(), F_OK) != 0);
        if (has_gate_ == is_wanted) return {};
        TRY(const auto running, pod_interfaces(cluster_));
        TRY_VOID(apply(is_wanted ? gate_rules(cluster_, running) : table_removal(kGateTable),
                       "cannot isolate new pods"));
        has_gate_ = is_wanted;
        return {};
    }

    base::Status update_source_ranges() {
        if (services_ != nullptr && !services_->has_synced()) return {};
        std::vector<api::Ptr<api::core::Service>> services;
        if (services_ != nullptr)
            services = api::Informer::all_as<api::core::Service>(services_->list());
        const std::string rules = source_range_rules(cluster_, services);
        if (source_rules_ == rules) return {};
        source_rules_.reset();
        TRY_VOID(apply(rules.empty() ? table_removal(kSourceRangeTable) : rules,
                       "cannot enforce the source ranges of LoadBalancer Services"));
        source_rules_ = rules;
        return {};
    }

    bool exists(const std::string& table) const {
        // `nft flush table` leaves the chains, without their rules.
        const auto chain = run_tool({nft_, "list chain " + table + " prerouting"});
        return chain && chain->find(" jump ") != chain->npos;
    }

    base::Status apply(const std::string& rules, const char* context) const {
        const std::string file = std::string(kWorkerRun) + "/filter.nft";
        TRY_VOID(update_file(file, rules));
        const auto done = run_tool({nft_, "--file", file});
        return done ? base::Status() : done.error().with_context(context);
    }

    base::Loop loop_{"filter"};
    const base::SteadyTime started_ = base::steady_now();
    std::string inputs_;  // of the informers
    // The loop owns the rest.
    base::Timer timer_{loop_};
    ClusterProfile cluster_;
    std::string nft_;
    std::unique_ptr<api::Informer> policies_, services_;  // null if that setting is off
    std::optional<bool> has_policies_;
    // What the kernel has, if that is known.
    std::optional<bool> has_gate_;
    std::optional<std::string> source_rules_;
};

}  // namespace

std::unique_ptr<FilterWatch> FilterWatch::start() {
    return std::make_unique<Watch>();
}

}  // namespace tools
