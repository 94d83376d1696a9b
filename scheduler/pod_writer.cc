#include "scheduler/pod_writer.h"

#include <boost/json.hpp>
#include <functional>
#include <utility>

#include "api/codec/json.h"
#include "api/conditions.h"
#include "api/status.h"
#include "api/util.h"
#include "scheduler/read_back.h"

namespace scheduler {

using api::core::Pod;

namespace {

// `change` answers whether there is anything to write. Again when somebody else was faster; nothing
// when the object is another by now.
template <class T>
base::Task<void> write_changed(std::shared_ptr<api::Client> client, api::Ptr<T> object,
                               std::string subresource, std::function<bool(T*)> change) {
    constexpr int kTries = 5;
    for (int i = 1;; ++i) {
        auto next = api::copy(*object);
        if (!change(next.get())) co_return base::Status();
        api::ObjectPtr plain = std::move(next);
        const auto written =
            co_await client->update(api::resource_of<T>(), std::move(plain), subresource);
        if (written) co_return base::Status();
        if (i == kTries || !api::is_conflict(written.error())) co_return written.error();
        const auto& m = object->metadata();
        CO_TRY(auto now, co_await client->template get<T>(m.namespace_(), m.name()));
        if (now->metadata().uid() != m.uid()) co_return base::Status();
        object = now;
    }
}

// Returns whether anything changed.
bool set_pod_condition(Pod* pod, const char* type, const char* status, const std::string& reason,
                       const std::string& message) {
    auto* all = pod->mutable_status()->mutable_conditions();
    const bool changed = api::set_condition(all, type, status, reason, message, api::wall_now());
    auto& condition = *std::ranges::find(*all, type, &api::core::PodCondition::type);
    if (condition.observedgeneration() == pod->metadata().generation()) return changed;
    condition.set_observedgeneration(pod->metadata().generation());
    return true;
}

// A strategic merge patch of the status. The UID makes it fail on another pod of the same name.
std::string disruption_target_patch(const Pod& pod, const std::string& why) {
    Pod patch;
    patch.mutable_metadata()->set_generation(pod.metadata().generation());
    set_pod_condition(&patch, "DisruptionTarget", "True", "PreemptionByScheduler", why);
    boost::json::array conditions;
    conditions.push_back(api::to_value(patch.status().conditions(0)));
    boost::json::object out;
    out["metadata"].emplace_object()["uid"] = pod.metadata().uid();
    out["status"].emplace_object()["conditions"] = std::move(conditions);
    return api::json_text(out);
}

}  // namespace

base::Task<void> PodWriter::bind(PodPtr pod, std::string node) {
    auto binding = std::make_shared<api::core::Binding>();
    const auto& m = pod->metadata();
    binding->mutable_metadata()->set_namespace_(m.namespace_());
    binding->mutable_metadata()->set_name(m.name());
    binding->mutable_metadata()->set_uid(m.uid());
    binding->mutable_target()->set_kind("Node");
    binding->mutable_target()->set_name(node);
    api::ObjectPtr object = std::move(binding);
    const auto bound =
        co_await client_->create_sub(api::resource_of<Pod>(), m.namespace_(), m.name(),
                                     std::string("binding"), std::move(object));
    if (bound) co_return base::Status();
    if (api::http_status(bound.error()) < 500) co_return bound.error();
    CO_TRY(const auto live, co_await read_back<Pod>(client_, pod));
    if (live != nullptr && live->spec().nodename() == node) co_return base::Status();
    co_return bound.error();
}

base::Task<void> PodWriter::nominate(PodPtr pod, std::string node) {
    std::function<bool(Pod*)> change = [node](Pod* next) {
        if (!next->spec().nodename().empty() || next->status().nominatednodename() == node)
            return false;
        next->mutable_status()->set_nominatednodename(node);
        return true;
    };
    co_return co_await write_changed(client_, std::move(pod), std::string("status"),
                                     std::move(change));
}

base::Task<void> PodWriter::say_why_it_waits(PodPtr pod, Waits why) {
    std::function<bool(Pod*)> change = [why](Pod* next) {
        if (!next->spec().nodename().empty() || next->metadata().has_deletiontimestamp())
            return false;
        auto* status = next->mutable_status();
        bool news = set_pod_condition(next, "PodScheduled", "False", why.reason, why.message);
        if (why.nominated && *why.nominated != status->nominatednodename()) {
            news = true;
            if (why.nominated->empty())
                status->clear_nominatednodename();
            else
                status->set_nominatednodename(*why.nominated);
        }
        return news;
    };
    co_return co_await write_changed(client_, std::move(pod), std::string("status"),
                                     std::move(change));
}

base::Task<void> PodWriter::preempt(PodPtr pod, std::string why) {
    std::string patch = disruption_target_patch(*pod, why);
    CO_TRY_VOID(co_await client_->patch(api::resource_of<Pod>(), pod->metadata().namespace_(),
                                        pod->metadata().name(), api::PatchType::kStrategic,
                                        std::move(patch), std::string("status")));
    co_return co_await client_->remove_exactly(*pod);
}

}  // namespace scheduler
