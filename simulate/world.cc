#include "simulate/world.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include "api/client/forwarding_client.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/status.h"
#include "apiserver/local_client.h"
#include "apiserver/on_api_loop.h"
#include "base/clock.h"
#include "simulate/model/nodes.h"

namespace simulate {
namespace {

constexpr std::chrono::seconds kSettleTime{5};
constexpr std::chrono::hours kLongestTask{24};

apiserver::ApiServerOptions simulated_server_options() {
    apiserver::ApiServerOptions out;
    // Simulated pods need no credentials, and a dump may lack their ServiceAccounts.
    out.disabled_admission = {"ServiceAccount"};
    out.advertise_port = 6443;
    // Comparing all default roles twice a minute would dominate the cost.
    out.bootstrap_interval = std::chrono::hours(1);
    return out;
}

// Without a competitor, frequent renewals of the Lease would change nothing.
template <class Options>
Options sole_candidate() {
    Options out;
    out.identity = "simulation";
    out.retry = std::chrono::hours(1);
    out.renew_deadline = 2 * out.retry;
    out.lease = 3 * out.retry;
    return out;
}

// Gives the controllers what a real cluster's webhooks and metrics-server would. Their Events go
// straight to the mirror, since only the report reads them.
class ModeledClient final : public api::ForwardingClient {
  public:
    ModeledClient(std::shared_ptr<api::Client> real, apiserver::User user, World& world)
        : ForwardingClient(std::move(real)), user_(std::move(user)), world_(world) {}

    base::Task<api::ObjectPtr> create(const api::ResourceInfo& resource,
                                      api::ObjectPtr object) override {
        if (&resource == &api::resource_of<api::core::Event>()) return announce(std::move(object));
        if (&resource != &api::resource_of<Pod>())
            return ForwardingClient::create(resource, std::move(object));
        auto pod = std::make_unique<Pod>(api::as<Pod>(*object));
        world_.pod_model().admit(pod.get());
        return world_.create(std::move(pod), user_);
    }

    base::Task<api::ObjectPtr> update(const api::ResourceInfo& resource, api::ObjectPtr object,
                                      std::string subresource) override {
        if (&resource == &api::resource_of<api::core::Event>()) return announce(std::move(object));
        return ForwardingClient::update(resource, std::move(object), std::move(subresource));
    }

    base::Task<json::value> get_json(std::string path) override {
        static const RE2 kPodMetrics(R"(/apis/metrics.k8s.io/\w+/namespaces/([^/]+)/pods\??(.*))");
        std::string name;
        std::string query;
        if (!RE2::FullMatch(path, kPodMetrics, &name, &query))
            co_return co_await ForwardingClient::get_json(std::move(path));
        const auto parameters = net::parse_query(query);
        CO_TRY(const auto pods, api::LabelSelector::parse(
                                    net::query_value(parameters, "labelSelector").value_or("")));
        co_return world_.load().metrics(name, pods);
    }

  private:
    base::Task<api::ObjectPtr> announce(api::ObjectPtr event) {
        world_.mirror().announce(nullptr, event);
        co_return event;
    }

    const apiserver::User user_;
    World& world_;
};

}  // namespace

World::World(std::uint64_t seed, base::VirtualTime::WallTime start, const Dump& dump,
             PodSettings pods)
    : time_(seed, start),
      store_(std::make_shared<Store>(time_)),
      server_(time_.loop(), store_, simulated_server_options()),
      pod_model_(dump, pods, &caveats_),
      load_(dump, mirror_),
      admin_(server_.make_client(admin_context().user)) {
    mirror_.on<Node>([this](const Node& node, bool) { node_names_.insert(api::key_of(node)); });
    store_->observe(std::bind_front(&World::count_write, this));
    CHECK(server_.start_in_process().has_value());
    const bool ready = time_.run_until([this] { return server_.ready(); }, kSettleTime);
    CHECK(ready);
}

void World::stop() {
    mirror_.drop_handlers();
    store_->observe(nullptr);
    run(stop_all()).value();
}

apiserver::WriteContext World::admin_context() {
    return {.user = apiserver::User::internal("scenario"), .manager = "scenario"};
}

std::shared_ptr<api::Client> World::client_of(const std::string& component,
                                              std::string_view account) {
    const auto user = apiserver::component_user(component, account);
    auto& client = clients_[user.name];
    if (client == nullptr)
        client = std::make_shared<ModeledClient>(server_.make_client(user, component), user, *this);
    return client;
}

void World::start(std::vector<tools::stages::Stage> stages, scheduler::Configuration scheduling) {
    tools::HollowNodesOptions nodes;
    nodes.behavior_of = std::bind_front(&World::behavior_of, this);
    nodes.adopt = "";
    nodes.standing_leases = true;
    nodes_.emplace(time_.loop(), server_.make_client(apiserver::User::internal("hollow-nodes")),
                   std::move(nodes), std::move(stages), tools::HollowVolumes::Classes::kAll);
    nodes_->start().value();
    time_.run_for(kSettleTime);
    scheduling_ = std::move(scheduling);
    run(start_control_plane()).value();
    // The control plane has served the dump. If it seems to be down already, it runs elsewhere.
    if (!ControlPlane::of(mirror_).is_available()) return;
    mirror_.on<Node>([this](const Node& node, bool) {
        if (is_control_plane(node) || node.metadata().labels().contains(kEtcdRole))
            on_control_plane_node();
    });
}

base::Task<void> World::start_control_plane() {
    auto manager = sole_candidate<controllers::ManagerOptions>();
    manager.compacts_caches = false;
    manager.settings.eviction.honors_standing_leases = true;
    // No traffic is simulated, so nothing reads what these write.
    manager.disabled = {"endpoints", "endpointslice", "endpoint_mirroring"};
    manager.service_account_client =
        std::bind_front(&World::client_of, this, "kube-controller-manager");
    controllers_.emplace(time_.loop(), manager.service_account_client(""), manager);
    controllers_->start();
    // The first pods would crowd onto the nodes that lose their not-ready taint first.
    CO_TRY_VOID(co_await base::sleep_for(kSettleTime));

    auto options = sole_candidate<scheduler::SchedulerOptions>();
    options.configuration = scheduling_;
    scheduler_.emplace(time_.loop(), client_of("kube-scheduler", ""), std::move(options));
    scheduler_->start();
    co_return base::Status();
}

base::Awaitable<void> World::stop_control_plane() {
    if (scheduler_) co_await scheduler_->stop();
    if (controllers_) co_await controllers_->stop();
    scheduler_.reset();
    controllers_.reset();
}

void World::on_control_plane_node() {
    const auto plane = ControlPlane::of(mirror_);
    if (plane.etcd_members.empty() && plane.is_available() && !has_majority(plane.servers))
        caveats_.doubt(Doubt::kEtcd, "half or more of the control-plane nodes");
    if (plane.is_available() == has_control_plane()) return;
    downtime_ = control_plane_downtime();
    down_since_ = plane.is_available() ? std::nullopt : std::optional(base::steady_now());
    if (!std::exchange(is_following_, true)) tasks_.spawn("quorum", follow_quorum());
}

base::Awaitable<void> World::follow_quorum() {
    // Not from within the write that has caused it.
    auto status = co_await base::sleep_for(base::Millis(1));
    while (status && has_control_plane() != controllers_.has_value()) {
        if (has_control_plane())
            status = co_await start_control_plane();
        else
            co_await stop_control_plane();
    }
    is_following_ = false;
}

base::VirtualTime::Duration World::control_plane_downtime() const {
    return downtime_ + (base::steady_now() - down_since_.value_or(base::steady_now()));
}

base::Task<void> World::wait(base::Millis time) {
    CO_TRY_VOID(co_await base::sleep_for(time));
    while (!has_control_plane())
        CO_TRY_VOID(co_await base::sleep_for(kSettleTime));
    co_return base::Status();
}

tools::PodBehavior World::behavior_of(const Pod& pod) const {
    auto out = pod_model_.behavior_of(pod);
    if (waits_for_volume(pod, mirror_.objects())) out.start = tools::PodBehavior::Start::kLater;
    return out;
}

base::Task<api::ObjectPtr> World::create(std::unique_ptr<api::Message> object,
                                         apiserver::User user) {
    const auto& resource = api::resource_of(object->GetDescriptor());
    const std::string home = api::meta_of(*object).namespace_();
    const auto* pod = dynamic_cast<const Pod*>(object.get());
    const std::string workload = pod != nullptr ? workload_of(*pod) : "";
    if (pod != nullptr) CO_TRY_VOID(pass_webhooks(*pod, ""));
    const apiserver::WriteContext context{.user = std::move(user), .applied = true};
    auto created = co_await server_.registry().create(resource, home, std::move(object), context);
    if (!created && api::http_status(created.error()) == 403) {
        std::string why = created.error().message;
        RE2::Replace(&why, "^pods .*? is forbidden: ", "");
        rejections_[{workload, ""}] = {std::move(why)};
    }
    co_return created;
}

base::Status World::pass_webhooks(const Pod& pod, const std::string& subresource) {
    const std::string workload = workload_of(pod);
    rejections_.erase({workload, subresource});
    const auto* webhook = webhooks_.rejecting(pod, subresource);
    if (webhook == nullptr) return {};
    if (!webhook->conditions.empty()) caveats_.doubt(Doubt::kWebhooks, workload, workload);
    base::Error error = webhook_error(*webhook);
    rejections_[{workload, subresource}] = {error.message, true};
    return error;
}

const World::Rejection* World::rejection_of(const std::string& workload) const {
    const auto it = rejections_.lower_bound({workload, ""});
    return it != rejections_.end() && it->first.first == workload ? &it->second : nullptr;
}

void World::count_write(const Store::Change& change) {
    // An owner's status may change a few times for each of its pods.
    constexpr std::size_t kWritesPerMinute = 2000;
    constexpr std::size_t kWritesPerPod = 10;
    constexpr std::size_t kMaxWaitingPods = 150'000;
    if (!overrun_) return;
    if (change.key.starts_with("/registry/pods/")) {
        if (!change.before) most_pods_ = std::max(most_pods_, ++pods_);
        if (!change.after) --pods_;
        if (!change.before && mirror_.pods_on("").size() > kMaxWaitingPods)
            overrun_ = base::invalid_argument(fmt::format(
                "more than {} pods have no node, such as {}", kMaxWaitingPods, change.key));
    }
    if (base::steady_now() > writes_expire_) {
        writes_.clear();
        writes_expire_ = base::steady_now() + std::chrono::minutes(1);
    }
    if (const auto count = ++writes_[std::string(change.key)];
        count > kWritesPerMinute + kWritesPerPod * most_pods_)
        overrun_ = base::invalid_argument(fmt::format(
            "the cluster does not settle: {} was written {} times in a simulated minute; check its "
            "owners, its selector and any stages",
            change.key, count));
}

base::Status World::advance(base::VirtualTime::Duration time) {
    time_.run_until([this] { return !overrun_; }, time);
    return overrun_;
}

std::string World::new_node_name(const std::string& pool) {
    while (true)
        if (auto name = pool + "-" + std::to_string(node_numbers_[pool]++);
            node_names_.insert(name).second)
            return name;
}

base::Status World::run(base::Task<void> task) {
    base::Status outcome;
    base::TaskGroup group(time_.loop());
    group.spawn("simulation", apiserver::run_and_answer<void>(std::move(task), [&](base::Status s) {
                    outcome = std::move(s);
                }));
    time_.run_until([&] { return group.size() == 0; }, kLongestTask);
    return outcome;
}

base::Task<void> World::stop_all() {
    co_await tasks_.stop();
    co_await stop_control_plane();
    if (nodes_) co_await nodes_->stop();
    co_await server_.stop(base::Millis(0));
    co_return co_await base::sleep_for(kSettleTime);
}

}  // namespace simulate
