#include "scheduler/volume_writer.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/volume_binding.h"
#include "base/clock.h"
#include "base/conditions.h"

namespace scheduler {

std::vector<VolumeWriter::Write> VolumeWriter::assume(const VolumePlan& plan,
                                                      const std::string& node) {
    std::vector<Write> out;
    for (const auto& [claim, volume, capacity] : plan.items) {
        if (volume != nullptr) {
            if (auto reserved = api::with_claim_ref(*volume, *claim))
                out.push_back({volume, std::move(reserved)});
        } else if (api::annotation(*claim, api::kSelectedNode) != node) {
            auto selected = api::copy(*claim);
            (*selected->mutable_metadata()->mutable_annotations())[api::kSelectedNode] = node;
            out.push_back({claim, std::move(selected)});
        }
    }
    // They keep their resourceVersion, so the object's next watch event replaces them.
    for (const auto& one : out)
        cluster_->set_object(one.wanted);
    return out;
}

base::Task<void> VolumeWriter::write(std::vector<Write> writes) {
    base::Status result;
    for (const auto& one : writes) {
        if (result) {
            const auto written = co_await client_->update(
                api::resource_of(one.wanted->GetDescriptor()), one.wanted, std::string());
            if (written) continue;
            result = written.error();
        }
        if (cluster_->objects().known(*one.wanted) == one.wanted) cluster_->set_object(one.cached);
    }
    co_return result;
}

base::Task<void> VolumeWriter::wait(VolumePlan plan, std::string node,
                                    std::function<base::Status()> check) {
    constexpr base::Millis kLongestPause{1000};
    const auto began = base::steady_now();
    for (base::Retry poll({base::Millis(10), kLongestPause});;) {
        CO_TRY_VOID(co_await base::sleep_for(poll.next_pause()));
        CO_TRY_VOID(check());
        const auto* info = cluster_->node(node);
        if (info == nullptr)
            co_return base::unavailable(fmt::format("node \"{}\" was deleted", node));
        CO_TRY(const bool is_done, is_carried_out(plan, *info, cluster_->objects()));
        if (is_done) co_return base::Status();
        const auto waited = base::steady_now() - began;
        if (std::chrono::floor<std::chrono::seconds>(waited) >= plan.timeout)
            co_return base::unavailable("context deadline exceeded");
    }
}

}  // namespace scheduler
