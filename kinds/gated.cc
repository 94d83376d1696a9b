#include "kinds/gated.h"

#include <fmt/format.h>

#include <set>

#include "api/codec/types.h"

namespace kinds {
namespace {

namespace codec = api::codec;

struct Gated {
    std::string_view gate;
    std::string_view type;
    std::string_view field;
};
constexpr Gated kGated[] = {
    {"AtomicWriteVolumeUserFields", "ClusterTrustBundleProjection", "user"},
    {"AtomicWriteVolumeUserFields", "ConfigMapVolumeSource", "defaultUser"},
    {"AtomicWriteVolumeUserFields", "DownwardAPIVolumeFile", "user"},
    {"AtomicWriteVolumeUserFields", "DownwardAPIVolumeSource", "defaultUser"},
    {"AtomicWriteVolumeUserFields", "KeyToPath", "user"},
    {"AtomicWriteVolumeUserFields", "PodCertificateProjection", "user"},
    {"AtomicWriteVolumeUserFields", "ProjectedVolumeSource", "defaultUser"},
    {"AtomicWriteVolumeUserFields", "SecretVolumeSource", "defaultUser"},
    {"AtomicWriteVolumeUserFields", "ServiceAccountTokenProjection", "user"},
    {"CSIVolumeHealth", "CSINodeStatus", "storageHealth"},
    {"CSIVolumeHealth", "PersistentVolumeClaimStatus", "healthStatus"},
    {"CSIVolumeHealth", "PodStatus", "volumeHealth"},
    {"ContainerStopSignals", "Lifecycle", "stopSignal"},
    {"DRADerivedAttributes", "DeviceSubRequest", "derivedAttributes"},
    {"DRADerivedAttributes", "ExactDeviceRequest", "derivedAttributes"},
    {"DRADeviceCompatibilityGroups", "DeviceCounterConsumption", "compatibilityGroups"},
    {"DRAListTypeAttributes", "DeviceAttribute", "bools"},
    {"DRAListTypeAttributes", "DeviceAttribute", "ints"},
    {"DRAListTypeAttributes", "DeviceAttribute", "strings"},
    {"DRAListTypeAttributes", "DeviceAttribute", "versions"},
    {"DRANodeAllocatableResources", "Device", "nodeAllocatableResources"},
    {"DRANodeAllocatableResources", "PodStatus", "nodeAllocatableResourceClaimStatuses"},
    {"DRAOptionalNodeOperations", "DeviceRequestAllocationResult", "skipNodeOperations"},
    {"DRAOptionalNodeOperations", "ResourceSliceSpec", "skipNodeOperations"},
    {"DRAPartitionableDevicesType", "ResourceSliceSpec", "partitionTypeAttribute"},
    {"EmptyDirVolumeMode", "EmptyDirVolumeSource", "mode"},
    {"EvictionRequestAPI", "PodSpec", "evictionResponders"},
    {"GRPCContainerProbeTLS", "GRPCAction", "mode"},
    {"GenericWorkload", "PodSpec", "schedulingGroup"},
    {"H2CContainerProbe", "HTTPGetAction", "protocol"},
    {"ImageVolumeWithDigest", "VolumeMountStatus", "volumeStatus"},
    {"InPlacePodVerticalScalingSchedulerPreemption", "NodeSpec", "podPreemptionPolicy"},
    {"VolumeBindMountOptions", "VolumeMount", "bindMountOptions"},
    {"WorkloadWithJob", "JobSpec", "scheduling"},
};

// Where a type has them.
struct Plan {
    std::vector<std::pair<const codec::FieldInfo*, const Gated*>> own;
    std::vector<std::pair<const codec::FieldInfo*, const Plan*>> inner;
};

const Plan& plan_of(const codec::Descriptor* type) {
    static codec::PerType<Plan> plans;
    return plans.get(type, [](const codec::Descriptor* d) {
        auto plan = std::make_unique<Plan>();
        if (!d->full_name().starts_with("k8s.io.api.")) return plan;
        for (const auto& f : codec::type_info(d)) {
            const auto* row = std::ranges::find_if(
                kGated, [&](const Gated& g) { return g.type == d->name() && g.field == f.name; });
            if (row != std::end(kGated)) {
                plan->own.emplace_back(&f, row);
            } else if (f.message != nullptr && f.nested_kind == nullptr) {
                const Plan& inner = plan_of(f.message);
                if (!inner.own.empty() || !inner.inner.empty())
                    plan->inner.emplace_back(&f, &inner);
            }
        }
        return plan;
    });
}

// Takes out those that are set, and of which `goes` says so.
template <class Goes>
void drop(api::Message* m, const Plan& plan, const Goes& goes) {
    for (const auto& [f, row] : plan.own)
        if (f->is_set(*m) && goes(row)) f->reflection->ClearField(m, f->field);
    for (const auto& inner : plan.inner) {
        const codec::FieldInfo& f = *inner.first;
        if (!f.is_set(*m)) continue;
        const bool had_something =
            f.pointer && f.name == "lifecycle" && f.nested(*m).ByteSizeLong() > 0;
        f.for_each_message(m, [&](api::Message* part) { drop(part, *inner.second, goes); });
        // A lifecycle that was there for its signal alone goes with it.
        if (had_something && f.nested(*m).ByteSizeLong() == 0) f.reflection->ClearField(m, f.field);
    }
}

std::set<const Gated*> used_by(api::Message* object) {
    std::set<const Gated*> out;
    drop(object, plan_of(object->GetDescriptor()), [&out](const Gated* row) {
        out.insert(row);
        return false;
    });
    return out;
}

}  // namespace

Warnings drop_gated(api::Message* object, const api::Message* old) {
    auto rows = used_by(object);
    if (rows.empty()) return {};
    if (old != nullptr)
        for (const Gated* row : used_by(api::clone(*old).get()))
            rows.erase(row);
    drop(object, plan_of(object->GetDescriptor()),
         [&rows](const Gated* row) { return rows.contains(row); });
    Warnings out;
    for (const Gated* row : rows)
        out.push_back(fmt::format("{}.{} was dropped: the feature gate {} is off", row->type,
                                  row->field, row->gate));
    return out;
}

}  // namespace kinds
