// Classes: claims and ingresses that name none get the default one; claims grow only where theirs
// allows it; pods cost what their runtime class says.

#include <fmt/format.h>

#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "api/proto/node_v1.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/quantity.h"
#include "api/status.h"
#include "api/storage_class.h"
#include "api/util.h"
#include "api/volume_binding.h"
#include "apiserver/admission/plugin.h"
#include "api/kinds/default_class.h"

namespace apiserver {

namespace core = api::core;
using api::node::RuntimeClass;
using api::storage::StorageClass;

namespace {

template <class Class>
std::string default_class(CacheSet& caches, std::initializer_list<const char*> marks) {
    kinds::DefaultClass<Class> out(marks);
    caches.of(api::resource_of<Class>()).for_each("", [&](const CachedPtr& cached) {
        out.look_at(api::as<Class>(cached->object()));
        return true;
    });
    return out.name();
}

// A pod's amounts are rounded up to a thousandth, but not those of its class.
base::Status match_overhead(const Admitting& write, const RuntimeClass& runtime) {
    const auto& actual = write.object_as<core::Pod>()->spec().overhead();
    const auto& wanted = runtime.overhead().podfixed();
    const auto is_in_pod = [&](const auto& entry) {
        const auto it = actual.find(entry.first);
        return it != actual.end() && api::Quantity::from(it->second).rounded_up_to_milli() ==
                                         api::Quantity::from(entry.second).rounded_up_to_milli();
    };
    if (actual.size() == wanted.size() && std::all_of(wanted.begin(), wanted.end(), is_in_pod))
        return {};
    return write.refuse(
        "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead");
}

base::Status add_overhead(const Admitting& write, const RuntimeClass& runtime,
                          core::PodSpec* spec) {
    if (!runtime.has_overhead()) return {};
    if (!spec->overhead().empty()) TRY_VOID(match_overhead(write, runtime));
    *spec->mutable_overhead() = runtime.overhead().podfixed();
    return {};
}

// Where pods of the class can run.
base::Status add_scheduling(const Admitting& write, const RuntimeClass& runtime,
                            core::PodSpec* spec) {
    auto& selector = *spec->mutable_nodeselector();
    // In key order, so that the same pod always gets the same message.
    const auto& wanted = runtime.scheduling().nodeselector();
    for (const auto& [key, value] :
         std::map<std::string, std::string>(wanted.begin(), wanted.end())) {
        const auto it = selector.find(key);
        if (it != selector.end() && it->second != value)
            return write.refuse(
                fmt::format("conflict: runtimeClass.scheduling.nodeSelector[{0}] = {1}; "
                            "pod.spec.nodeSelector[{0}] = {2}",
                            key, value, it->second));
        selector[key] = value;
    }
    for (const auto& toleration : runtime.scheduling().tolerations()) {
        const bool has = std::ranges::any_of(
            spec->tolerations(), [&](const auto& t) { return api::equivalent(t, toleration); });
        if (!has) *spec->add_tolerations() = toleration;
    }
    return {};
}

// One that says nothing where the pod names none.
base::Task<std::shared_ptr<const RuntimeClass>> runtime_of(Admitting write) {
    static const auto kNone = std::make_shared<const RuntimeClass>();
    const std::string name = write.object_as<core::Pod>()->spec().runtimeclassname();
    if (name.empty()) co_return kNone;
    const auto found = co_await write.registry.get(api::resource_of<RuntimeClass>(), "", name);
    if (found) co_return api::as<RuntimeClass>((*found)->object());
    if (!api::is_not_found(found.error())) co_return found.error();
    co_return write.refuse(fmt::format("pod rejected: RuntimeClass \"{}\" not found", name));
}

}  // namespace

base::Status set_storage_class(const Admitting& write) {
    auto* claim = write.object_as<core::PersistentVolumeClaim>();
    if (claim->spec().has_storageclassname() ||
        claim->metadata().annotations().contains(api::kStorageClassKey))
        return {};
    const std::string name =
        default_class<StorageClass>(write.caches(), kinds::kDefaultStorageClass);
    if (!name.empty()) claim->mutable_spec()->set_storageclassname(name);
    return {};
}

base::Status set_ingress_class(const Admitting& write) {
    auto* ingress = write.object_as<api::networking::Ingress>();
    if (ingress->spec().has_ingressclassname() ||
        ingress->metadata().annotations().contains("kubernetes.io/ingress.class"))
        return {};
    const std::string name =
        default_class<api::networking::IngressClass>(write.caches(), kinds::kDefaultIngressClass);
    if (!name.empty()) ingress->mutable_spec()->set_ingressclassname(name);
    return {};
}

base::Status check_claim_growth(const Admitting& write) {
    const auto& claim = *write.object_as<core::PersistentVolumeClaim>();
    const auto& old = *write.old_as<core::PersistentVolumeClaim>();
    if (api::requested_storage(claim) <= api::requested_storage(old)) return {};
    const std::string name = api::storage_class_of(old);
    const auto& classes = api::resource_of<StorageClass>();
    const auto found =
        name.empty() ? nullptr : write.caches().of(classes).find(classes.storage_key("", name));
    if (found && api::as<StorageClass>(found->object())->allowvolumeexpansion()) return {};
    return write.refuse(
        "only dynamically provisioned pvc can be resized and the storageclass that provisions the "
        "pvc must support resize");
}

base::Task<void> apply_runtime_class(Admitting write) {
    auto* spec = write.object_as<core::Pod>()->mutable_spec();
    if (spec->runtimeclassname().empty()) co_return base::Status();
    CO_TRY(const auto runtime, co_await runtime_of(write));
    CO_TRY_VOID(add_overhead(write, *runtime, spec));
    co_return add_scheduling(write, *runtime, spec);
}

base::Task<void> check_overhead(Admitting write) {
    if (write.object_as<core::Pod>()->spec().overhead().empty()) co_return base::Status();
    CO_TRY(const auto runtime, co_await runtime_of(write));
    if (runtime->has_overhead()) co_return match_overhead(write, *runtime);
    co_return write.refuse(
        "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead");
}

}  // namespace apiserver
