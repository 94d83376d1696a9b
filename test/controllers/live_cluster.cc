#include "test/controllers/live_cluster.h"

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/conditions.h"
#include "api/status.h"
#include "apiserver/server.h"
#include "controllers/workloads/daemon_plan.h"
#include "test/apiserver/live_store.h"
#include "test/controllers/fixture.h"
#include "test/support/default_policy.h"

namespace test {

using api::core::Pod;

LiveCluster::LiveCluster() : store_(std::make_shared<LiveStore>()) {
    loop_.start();
    loop_.run_and_wait([this] {
        apiserver::ApiServerOptions options;
        options.insecure = true;
        options.disabled_admission = {"ServiceAccount", "StorageObjectInUseProtection",
                                      "TaintNodesByCondition"};
        server_ = std::make_unique<apiserver::ApiServer>(loop_, store_, std::move(options));
        client_ = server_->make_client(apiserver::User::internal("kube-controller-manager"));
        informers_ = std::make_unique<api::Informers>(loop_, client_, small_caches);
        complete_ = std::make_unique<api::Informers>(loop_, client_);
        api::EventRecorderOptions recorder;
        recorder.component = "test";
        events_ = std::make_unique<api::EventRecorder>(loop_, client_, recorder);
        tasks_ = std::make_unique<base::TaskGroup>(loop_);
        complete_->of<Pod>();
        informers_->of<api::core::Event>();
    });
}

LiveCluster::~LiveCluster() {
    loop_.run_and_wait([this] {
        controllers_.clear();
        informers_.reset();
        complete_.reset();
        events_.reset();
        tasks_.reset();
        client_.reset();
        server_.reset();
        store_.reset();
    });
}

base::Awaitable<void> LiveCluster::start(std::vector<std::unique_ptr<api::Controller>> all) {
    controllers_ = std::move(all);
    load_default_policy(*store_);
    EXPECT_TRUE(server_->start());
    EXPECT_TRUE(co_await eventually([this] { return server_->ready(); }));
    keep_default_policy(*store_);
    events_->start();
    complete_->start();
    informers_->start();
    (void)co_await complete_->wait_synced();
    (void)co_await informers_->wait_synced();
    for (auto& controller : controllers_)
        controller->start();
}

base::Awaitable<void> LiveCluster::stop() {
    for (auto& controller : controllers_)
        co_await controller->stop();
    co_await tasks_->stop();
    co_await informers_->stop();
    co_await complete_->stop();
    co_await events_->stop();
    co_await server_->stop(base::Millis(0));
}

void LiveCluster::run_pods(Kubelet kubelet) {
    if (!kubelet_) tasks_->spawn("kubelet", run_kubelet());
    kubelet_ = std::move(kubelet);
}

base::Awaitable<void> LiveCluster::run_kubelet() {
    while (!tasks_->stopping()) {
        for (const auto& pod : all<Pod>()) {
            const bool ended =
                pod->status().phase() == "Succeeded" || pod->status().phase() == "Failed";
            auto next = api::copy(*pod);
            if (pod->spec().nodename().empty()) {
                if (api::is_deleting(*pod)) continue;
                const std::string wanted = controllers::node_of(*pod);
                auto binding = std::make_shared<api::core::Binding>();
                binding->mutable_metadata()->set_name(pod->metadata().name());
                binding->mutable_target()->set_kind("Node");
                binding->mutable_target()->set_name(wanted.empty() ? "n1" : wanted);
                api::ObjectPtr plain = std::move(binding);
                (void)co_await client_->create_sub(
                    api::resource_of<Pod>(), pod->metadata().namespace_(), pod->metadata().name(),
                    std::string("binding"), std::move(plain));
            } else if (api::is_deleting(*pod)) {
                if (!ended) {
                    make_ended(next.get(), 137);
                    (void)co_await client_->update_status<Pod>(std::move(next));
                }
                api::DeleteOptions now;
                now.grace_period_seconds = 0;
                (void)co_await client_->remove<Pod>(pod->metadata().namespace_(),
                                                    pod->metadata().name(), std::move(now));
            } else if (pod->status().phase() == "Pending" || pod->status().phase().empty()) {
                kubelet_(next.get());
                if (!api::same(*next, *pod))
                    (void)co_await client_->update_status<Pod>(std::move(next));
            }
        }
        (void)co_await base::sleep_for(base::Millis(3));
    }
}

void LiveCluster::make_ready(Pod* pod) {
    pod->mutable_status()->set_phase("Running");
    pod->mutable_status()->set_podip("10.0.0.1");
    api::set_condition(pod->mutable_status()->mutable_conditions(), "Ready", "True", "", "",
                       api::wall_now());
}

void LiveCluster::make_ended(Pod* pod, int exit_code) {
    auto* status = pod->mutable_status();
    status->set_phase(exit_code == 0 ? "Succeeded" : "Failed");
    api::set_condition(status->mutable_conditions(), "Ready", "False", "PodCompleted", "",
                       api::wall_now());
    status->clear_containerstatuses();
    for (const auto& container : pod->spec().containers()) {
        auto* s = status->add_containerstatuses();
        s->set_name(container.name());
        s->set_image(container.image());
        auto* ended = s->mutable_state()->mutable_terminated();
        ended->set_exitcode(exit_code);
        *ended->mutable_finishedat() = api::to_time(api::wall_now());
    }
}

base::Awaitable<api::ObjectPtr> LiveCluster::create(std::string yaml) {
    const auto value = api::parse_yaml(yaml);
    if (!value) {
        ADD_FAILURE() << value.error().message;
        co_return nullptr;
    }
    const auto& fields = value->as_object();
    const auto* resource =
        api::find_kind(fields.at("apiVersion").as_string(), fields.at("kind").as_string());
    std::shared_ptr<api::Message> object(resource->prototype().New());
    EXPECT_TRUE(api::from_value(*value, object.get())) << yaml;
    auto* m = api::mutable_meta(object.get());
    if (resource->namespaced && m->namespace_().empty()) m->set_namespace_("default");
    api::ObjectPtr plain = std::move(object);
    auto made = co_await client_->create(*resource, std::move(plain));
    if (made) co_return *made;
    ADD_FAILURE() << made.error().message;
    co_return nullptr;
}

LiveCluster::Pods LiveCluster::pods(const std::string& owner) {
    Pods out;
    for (const auto& pod : all<Pod>()) {
        const auto* controller = api::controller_of(*pod);
        if (owner.empty() || (controller != nullptr && controller->name() == owner))
            out.push_back(pod);
    }
    return out;
}

std::vector<std::string> LiveCluster::events_of(const std::string& name) {
    std::vector<std::string> out;
    for (const auto& event : all<api::core::Event>())
        if (event->involvedobject().name() == name)
            out.push_back(event->reason() + ": " + event->message());
    return out;
}

}  // namespace test
