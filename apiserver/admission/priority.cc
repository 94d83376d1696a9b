// Priority: a pod's class says how important it is, and whether others may have to go for it.

#include <fmt/format.h>

#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/scheduling_v1.pb.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"

namespace apiserver {

namespace core = api::core;
using api::scheduling::PriorityClass;

namespace {

// The class of pods that name none; of several, which only two servers at once can make, the least
// important. Null: none.
api::Ptr<PriorityClass> default_class(CacheSet& caches) {
    api::Ptr<PriorityClass> out;
    caches.of(api::resource_of<PriorityClass>()).for_each("", [&](const CachedPtr& cached) {
        const auto found = api::as<PriorityClass>(cached->object());
        if (found->globaldefault() && (!out || found->value() < out->value())) out = found;
        return true;
    });
    return out;
}

base::Task<api::Ptr<PriorityClass>> find_class(CacheSet& caches, std::string name) {
    if (name.empty()) co_return default_class(caches);
    const auto& classes = api::resource_of<PriorityClass>();
    const std::string key = classes.storage_key("", name);
    auto found = caches.of(classes).find(key);
    if (!found) {
        // It may have been made on another API server a moment ago.
        CO_TRY_VOID(co_await caches.wait_fresh());
        found = caches.of(classes).find(key);
    }
    if (!found) co_return api::not_found(classes.qualified(), name);
    co_return api::as<PriorityClass>(found->object());
}

}  // namespace

base::Task<void> admit_priority(CacheSet& caches, std::shared_ptr<api::Message> object) {
    auto* pod = static_cast<core::Pod*>(object.get());
    auto* spec = pod->mutable_spec();
    auto refuse = [pod](const std::string& why) {
        return api::forbidden("pods", name_in_errors(*pod), why);
    };
    const std::string name = spec->priorityclassname();
    auto found = co_await find_class(caches, name);
    if (!found && !api::is_not_found(found.error())) co_return found.error();
    if (!found) co_return refuse("no PriorityClass with name " + name + " was found");
    const auto chosen = *found;
    const std::int32_t priority = chosen ? chosen->value() : 0;
    const std::string policy = chosen && chosen->has_preemptionpolicy() ? chosen->preemptionpolicy()
                                                                        : "PreemptLowerPriority";
    if (spec->has_priority() && spec->priority() != priority)
        co_return refuse(
            fmt::format("the integer value of priority ({}) must not be provided in pod spec; "
                        "priority admission controller computed {} from the given PriorityClass "
                        "name",
                        spec->priority(), priority));
    if (spec->has_preemptionpolicy() && spec->preemptionpolicy() != policy)
        co_return refuse(
            fmt::format("the string value of PreemptionPolicy ({}) must not be provided in pod "
                        "spec; priority admission controller computed {} from the given "
                        "PriorityClass name",
                        spec->preemptionpolicy(), policy));
    if (chosen) spec->set_priorityclassname(chosen->metadata().name());
    spec->set_priority(priority);
    spec->set_preemptionpolicy(policy);
    co_return base::Status();
}

void keep_priority(api::Message* object, const api::Message& old) {
    auto* spec = static_cast<core::Pod*>(object)->mutable_spec();
    const auto& before = api::as<core::Pod>(old).spec();
    if (!spec->has_priority() && before.has_priority()) spec->set_priority(before.priority());
    if (!spec->has_preemptionpolicy() && before.has_preemptionpolicy())
        spec->set_preemptionpolicy(before.preemptionpolicy());
}

base::Status admit_priority_class(CacheSet& caches, const api::Message& object) {
    const auto& wanted = api::as<PriorityClass>(object);
    if (!wanted.globaldefault()) return {};
    const auto present = default_class(caches);
    if (!present || present->metadata().name() == wanted.metadata().name()) return {};
    return api::forbidden(
        api::resource_of<PriorityClass>().qualified(), wanted.metadata().name(),
        fmt::format("PriorityClass {} is already marked as default. Only one default can exist",
                    present->metadata().name()));
}

}  // namespace apiserver
