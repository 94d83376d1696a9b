#include "scheduler/claim_writer.h"

#include <fmt/format.h>

#include <boost/json/object.hpp>

#include "api/codec/json.h"
#include "api/status.h"
#include "api/util.h"
#include "base/conditions.h"
#include "base/random.h"
#include "scheduler/devices/extended_resources.h"
#include "scheduler/read_back.h"

namespace scheduler {
namespace {

using devices::ResourceClaim;

// The controller of claims takes it away when nobody uses the claim any more.
constexpr const char* kFinalizer = "resource.kubernetes.io/delete-protection";
// Others write claims, too.
constexpr int kTries = 5;
constexpr base::Millis kLongestPause{20'000};

// False when the pod had no part in it.
bool take_back(const api::core::Pod& pod, const DeviceGrant& grant, ResourceClaim* claim) {
    auto* status = claim->mutable_status();
    auto* consumers = status->mutable_reservedfor();
    const int before = consumers->size();
    for (int i = before - 1; i >= 0; --i)
        if (consumers->Get(i).uid() == pod.metadata().uid()) consumers->DeleteSubrange(i, 1);
    if (consumers->size() == before) return false;
    // Devices that did not become ready are released too, even if another attempt allocated them.
    const auto is_ready = is_ready_to_bind(*claim);
    if (consumers->empty() && (grant.allocation || !is_ready || !*is_ready)) {
        status->clear_allocation();
        status->clear_devices();
    }
    return true;
}

}  // namespace

base::Task<ClaimWriter::ClaimPtr> ClaimWriter::protect(ClaimPtr claim) {
    if (api::has_finalizer(*claim, kFinalizer)) co_return claim;
    auto next = api::copy(*claim);
    next->mutable_metadata()->add_finalizers(kFinalizer);
    auto written = co_await client_->update<ResourceClaim>(std::move(next));
    if (!written)
        co_return written.error().with_context("add finalizer to claim " + api::key_of(*claim));
    co_return std::move(*written);
}

bool ClaimWriter::is_cached(const ResourceClaim& claim) const {
    const auto known = cluster_->objects().known(claim);
    return known != nullptr && api::meta_of(*known).uid() == claim.metadata().uid();
}

base::Task<void> ClaimWriter::write_status(std::shared_ptr<ResourceClaim> claim) {
    CO_TRY(const auto written, co_await client_->update_status<ResourceClaim>(std::move(claim)));
    if (is_cached(*written)) cluster_->set_object(written);
    co_return base::Status();
}

base::Task<void> ClaimWriter::write_reservation(PodPtr pod, ClaimPtr claim, DeviceGrant grant) {
    const std::string key = api::key_of(*claim);
    if (api::is_deleting(*claim) || claim->metadata().uid() != grant.claim->metadata().uid())
        co_return base::internal_error(fmt::format("claim {} got deleted in the meantime", key));
    if (grant.allocation) {
        if (claim->status().has_allocation())
            co_return base::internal_error(
                fmt::format("claim {} got allocated elsewhere in the meantime", key));
        CO_TRY(claim, co_await protect(claim));
    }
    auto next = api::copy(*claim);
    if (grant.allocation) *next->mutable_status()->mutable_allocation() = *grant.allocation;
    if (!next->status().has_allocation())
        co_return base::internal_error(
            fmt::format("claim {} got deallocated elsewhere in the meantime", key));
    if (grant.allocation) {
        auto* allocation = next->mutable_status()->mutable_allocation();
        *allocation->mutable_allocationtimestamp() = api::to_time(api::wall_now());
        for (auto& result : *allocation->mutable_devices()->mutable_results())
            if (result.has_shareid()) result.set_shareid(base::random_uuid());
    }
    if (!is_reserved_for(*next, *pod)) {
        auto* consumer = next->mutable_status()->add_reservedfor();
        consumer->set_resource("pods");
        consumer->set_name(pod->metadata().name());
        consumer->set_uid(pod->metadata().uid());
    }
    const auto written = co_await write_status(std::move(next));
    if (!written && grant.allocation && api::http_status(written.error()) >= 500) {
        CO_TRY(const auto live, co_await read_back<ResourceClaim>(client_, claim));
        if (live != nullptr && live->status().has_allocation() && is_cached(*live))
            cluster_->set_object(live);
    }
    if (!written)
        co_return written.error().with_context(fmt::format(
            "add {}reservation to claim {}", grant.allocation ? "allocation and " : "", key));
    co_return base::Status();
}

base::Task<void> ClaimWriter::reserve(PodPtr pod, DeviceGrant grant) {
    if (grant.extended) return create_reserved(std::move(pod), std::move(grant));
    return reserve_existing(std::move(pod), std::move(grant));
}

base::Task<void> ClaimWriter::create_reserved(PodPtr pod, DeviceGrant grant) {
    auto wanted = api::copy(*grant.claim);
    wanted->mutable_metadata()->add_finalizers(kFinalizer);
    const auto created = co_await client_->create<ResourceClaim>(std::move(wanted));
    if (!created) co_return created.error().with_context("create claim for extended resources");
    grant.claim = *created;
    for (base::Retry poll({.first = base::Millis(1)}); !is_cached(*grant.claim);) {
        const base::Millis pause = poll.next_pause();
        if (pause > kLongestPause)
            co_return base::deadline_exceeded(fmt::format(
                "claim {} did not reach the scheduler's cache", api::key_of(*grant.claim)));
        CO_TRY_VOID(co_await base::sleep_for(pause));
    }
    CO_TRY_VOID(co_await reserve_existing(pod, grant));
    co_return co_await record(pod, grant);
}

base::Task<void> ClaimWriter::record(PodPtr pod, std::optional<DeviceGrant> grant) {
    boost::json::object patch;
    patch["metadata"].emplace_object()["uid"] = pod->metadata().uid();
    auto& status = patch["status"].emplace_object()["extendedResourceClaimStatus"];
    if (grant) {
        grant->extended->set_resourceclaimname(grant->claim->metadata().name());
        status = api::to_value(*grant->extended);
    }
    CO_TRY_VOID(co_await client_->patch(
        api::resource_of<api::core::Pod>(), pod->metadata().namespace_(), pod->metadata().name(),
        api::PatchType::kMerge, api::json_text(patch), std::string("status")));
    co_return base::Status();
}

base::Task<void> ClaimWriter::discard(PodPtr pod, std::string claim_name) {
    const std::string namespace_name = pod->metadata().namespace_();
    // A binding whose response was lost may have succeeded.
    const auto live = co_await client_->get<api::core::Pod>(namespace_name, pod->metadata().name());
    if (!live && !api::is_not_found(live.error())) co_return live.error();
    if (live && (*live)->status().extendedresourceclaimstatus().resourceclaimname() == claim_name) {
        if (!(*live)->spec().nodename().empty()) co_return base::Status();
        CO_TRY_VOID(co_await record(pod, std::nullopt));
    }
    for (int i = 1;; ++i) {
        auto claim = co_await client_->get<ResourceClaim>(namespace_name, claim_name);
        if (claim && !is_extended_claim_of(**claim, *pod)) co_return base::Status();
        if (claim) {
            auto next = api::copy(**claim);
            api::remove_finalizer(next.get(), kFinalizer);
            claim = co_await client_->update<ResourceClaim>(std::move(next));
        }
        if (claim) break;
        if (api::is_not_found(claim.error())) co_return base::Status();
        if (i == kTries || !api::is_conflict(claim.error())) co_return claim.error();
    }
    const auto removed = co_await client_->remove<ResourceClaim>(namespace_name, claim_name);
    if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
    co_return base::Status();
}

base::Task<void> ClaimWriter::reserve_existing(PodPtr pod, DeviceGrant grant) {
    ClaimPtr claim = grant.claim;
    for (int i = 1;; ++i) {
        const auto written = co_await write_reservation(pod, claim, grant);
        if (written) co_return base::Status();
        if (i == kTries || !api::is_conflict(written.error())) co_return written.error();
        const auto& m = grant.claim->metadata();
        CO_TRY(claim, co_await client_->get<ResourceClaim>(m.namespace_(), m.name()));
    }
}

base::Task<void> ClaimWriter::release(PodPtr pod, DeviceGrant grant) {
    const auto& m = grant.claim->metadata();
    if (grant.extended) co_return co_await discard(pod, m.name());
    for (int i = 1;; ++i) {
        const auto claim = co_await client_->get<ResourceClaim>(m.namespace_(), m.name());
        if (!claim && api::is_not_found(claim.error())) co_return base::Status();
        if (!claim) co_return claim.error();
        auto next = api::copy(**claim);
        if (!take_back(*pod, grant, next.get())) co_return base::Status();
        const auto written = co_await write_status(std::move(next));
        if (written) co_return base::Status();
        if (i == kTries || !api::is_conflict(written.error())) co_return written.error();
    }
}

base::Task<void> ClaimWriter::free(ClaimPtr claim) {
    auto next = api::copy(*claim);
    next->mutable_status()->Clear();
    const auto written = co_await write_status(std::move(next));
    if (!written && !api::is_conflict(written.error())) co_return written.error();
    co_return base::Status();
}

}  // namespace scheduler
