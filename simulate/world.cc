#include "simulate/world.h"

#include "apiserver/local_client.h"
#include "apiserver/on_api_loop.h"

namespace simulate {
namespace {

constexpr std::chrono::seconds kSettleTime{5};
constexpr std::chrono::hours kLongestTask{24};

apiserver::ApiServerOptions simulated_server_options() {
    apiserver::ApiServerOptions out;
    // Simulated pods need no credentials, and a dump may lack their ServiceAccounts.
    out.disabled_admission = {"ServiceAccount"};
    out.advertise_port = 6443;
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

}  // namespace

World::World(std::uint64_t seed, base::VirtualTime::WallTime start)
    : time_(seed, start),
      store_(std::make_shared<Store>(time_)),
      server_(time_.loop(), store_, simulated_server_options()),
      admin_(server_.make_client(admin_context().user)) {
    server_.start().value();
    const bool ready = time_.run_until([this] { return server_.ready(); }, kSettleTime);
    CHECK(ready);
}

World::~World() {
    run(stop()).value();
}

apiserver::WriteContext World::admin_context() {
    return {.user = apiserver::User::internal("scenario"), .manager = "scenario"};
}

std::shared_ptr<api::Client> World::client_of(const std::string& component,
                                              std::string_view account) {
    const auto user = apiserver::component_user(component, account);
    auto& client = clients_[user.name];
    if (client == nullptr) client = server_.make_client(user, component);
    return client;
}

void World::start(tools::HollowNodesOptions nodes, std::vector<tools::stages::Stage> stages,
                  scheduler::Configuration scheduling) {
    nodes.adopt = "";
    nodes.standing_leases = true;
    nodes_.emplace(time_.loop(), server_.make_client(apiserver::User::internal("hollow-nodes")),
                   std::move(nodes), std::move(stages), tools::HollowVolumes::Classes::kAll);
    nodes_->start().value();
    time_.run_for(kSettleTime);

    auto manager = sole_candidate<controllers::ManagerOptions>();
    manager.service_account_client =
        std::bind_front(&World::client_of, this, "kube-controller-manager");
    controllers_.emplace(time_.loop(), manager.service_account_client(""), manager);
    controllers_->start();
    // The first pods would crowd onto the nodes that lose their not-ready taint first.
    time_.run_for(kSettleTime);

    auto options = sole_candidate<scheduler::SchedulerOptions>();
    options.configuration = std::move(scheduling);
    scheduler_.emplace(time_.loop(), client_of("kube-scheduler", ""), std::move(options));
    scheduler_->start();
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

base::Task<void> World::stop() {
    if (scheduler_) co_await scheduler_->stop();
    if (controllers_) co_await controllers_->stop();
    if (nodes_) co_await nodes_->stop();
    co_await server_.stop(base::Millis(0));
    co_return co_await base::sleep_for(kSettleTime);
}

}  // namespace simulate
