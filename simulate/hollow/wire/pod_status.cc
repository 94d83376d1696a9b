#include "simulate/hollow/wire/pod_status.h"

#include "api/conditions.h"
#include "simulate/hollow/wire/encoding.h"

namespace tools::wire {
namespace {

void report_mounts(api::core::Pod* pod) {
    for (int i = 0; i < pod->spec().containers_size(); ++i) {
        auto* mounts = pod->mutable_status()->mutable_containerstatuses(i)->mutable_volumemounts();
        mounts->Clear();
        for (const auto& mount : pod->spec().containers(i).volumemounts()) {
            auto* status = mounts->Add();
            status->set_name(mount.name());
            status->set_mountpath(mount.mountpath());
            if (!mount.readonly()) continue;
            status->set_readonly(true);
            status->set_recursivereadonly("Disabled");
        }
    }
}

void set_creating(api::core::PodStatus* status, WallTime now) {
    status->set_phase("Pending");
    status->clear_podip();
    status->clear_podips();
    api::set_condition(status->mutable_conditions(), "PodReadyToStartContainers", "False", "", "",
                       now);
    for (auto* all : {status->mutable_initcontainerstatuses(), status->mutable_containerstatuses()})
        for (auto& container : *all) {
            container.clear_containerid();
            container.clear_resources();
            container.set_imageid("");
            container.set_ready(false);
            container.set_started(false);
            container.clear_state();
            container.mutable_state()->mutable_waiting()->set_reason("ContainerCreating");
        }
}

}  // namespace

std::string advance(api::core::Pod* pod, PodStage stage, const PodAddresses& addresses,
                    WallTime now) {
    const api::core::PodStatus before = pod->status();
    if (stage == PodStage::kStopped) {
        set_ended(pod, 0, now);
    } else {
        set_running(pod, addresses.pod, addresses.host, now);
        report_mounts(pod);
        if (stage != PodStage::kReady) tools::set_unready(pod, now);
        if (stage == PodStage::kCreating) set_creating(pod->mutable_status(), now);
    }
    return status_patch(before, pod->status(), pod->metadata().uid());
}

}  // namespace tools::wire
