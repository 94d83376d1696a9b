// Times that the server fills in where their writer has not. The kinds themselves know no clock.

#include <map>

#include "api/device_taints.h"
#include "api/proto/certificates_v1.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/util.h"
#include "apiserver/admission/plugin.h"

namespace apiserver {
namespace {

api::meta::Time now() {
    return api::to_time(api::wall_now());
}

}  // namespace

base::Status date_conditions(const Admitting& write) {
    using Request = api::certificates::CertificateSigningRequest;
    std::map<std::pair<std::string_view, std::string_view>, const api::meta::Time*> since;
    for (const auto& old : write.old_as<Request>()->status().conditions())
        if (old.has_lasttransitiontime())
            since[{old.type(), old.status()}] = &old.lasttransitiontime();
    for (auto& condition : *write.object_as<Request>()->mutable_status()->mutable_conditions()) {
        if (!condition.has_lastupdatetime()) *condition.mutable_lastupdatetime() = now();
        if (condition.has_lasttransitiontime()) continue;
        const auto old = since.find({condition.type(), condition.status()});
        *condition.mutable_lasttransitiontime() = old == since.end() ? now() : *old->second;
    }
    return {};
}

base::Status date_phase(const Admitting& write) {
    auto* status = write.object_as<api::core::PersistentVolume>()->mutable_status();
    const auto& old = write.old_as<api::core::PersistentVolume>()->status();
    if (!status->has_lastphasetransitiontime() && old.has_lastphasetransitiontime())
        *status->mutable_lastphasetransitiontime() = old.lastphasetransitiontime();
    if (status->phase() != old.phase() &&
        api::same(status->lastphasetransitiontime(), old.lastphasetransitiontime()))
        *status->mutable_lastphasetransitiontime() = now();
    return {};
}

base::Status date_slice_taints(const Admitting& write) {
    for (auto& device :
         *write.object_as<api::devices::ResourceSlice>()->mutable_spec()->mutable_devices())
        for (auto& taint : *device.mutable_taints())
            if (!taint.has_timeadded()) *taint.mutable_timeadded() = now();
    return {};
}

// Tolerations count from when the taint got its effect.
base::Status date_rule_taint(const Admitting& write) {
    auto* taint = write.object_as<api::devices::DeviceTaintRule>()->mutable_spec()->mutable_taint();
    if (const auto* old = write.old_as<api::devices::DeviceTaintRule>()) {
        const auto& before = old->spec().taint();
        if (!taint->has_timeadded()) *taint->mutable_timeadded() = before.timeadded();
        if (taint->effect() != before.effect() && api::same(taint->timeadded(), before.timeadded()))
            taint->clear_timeadded();
    }
    if (!taint->has_timeadded()) *taint->mutable_timeadded() = now();
    return {};
}

}  // namespace apiserver
