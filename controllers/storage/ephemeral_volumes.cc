// Claims of the volumes that come and go with their pod.

#include <fmt/format.h>

#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "api/volume_binding.h"
#include "controllers/storage/volumes.h"
#include "controllers/uncached.h"

namespace controllers {
namespace {

using api::core::Pod;

constexpr int kWorkers = 5;

bool has_ephemeral(const Pod& pod) {
    return std::ranges::any_of(pod.spec().volumes(), [](const auto& volume) {
        return volume.volumesource().has_ephemeral();
    });
}

class EphemeralVolumes final : public api::Controller {
  public:
    EphemeralVolumes(base::Loop& loop, std::shared_ptr<api::Client> client,
                     api::Informers& informers, api::EventRecorder& events)
        : Controller("ephemeral-volume-controller", loop, kWorkers),
          client_(std::move(client)),
          events_(events),
          pods_(informers.of<Pod>()),
          claims_(informers.of<Claim>()) {
        pods_.on_change([this](const auto&, const auto& now) {
            if (now != nullptr && has_ephemeral(api::as<Pod>(*now))) queue().add(api::key_of(*now));
        });
        // A deleted PVC is created again, and one of another owner makes way.
        index_by_claim(pods_);
        claims_.on_change([this](const auto& before, const auto& now) {
            if (now != nullptr) return;
            for (const auto& pod : pods_.by_index(kByClaim, api::key_of(*before)))
                queue().add(api::key_of(*pod));
        });
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        const auto pod = pods_.get_as<Pod>(key);
        if (pod == nullptr || api::is_deleting(*pod)) co_return base::Status();
        for (const auto& volume : pod->spec().volumes()) {
            if (!volume.volumesource().has_ephemeral()) continue;
            const auto done = co_await claim_for(pod, volume.name());
            if (done) continue;
            events_.warning(
                *pod, "FailedBinding",
                fmt::format("ephemeral volume {}: {}", volume.name(), done.error().message));
            co_return done;
        }
        co_return base::Status();
    }

    base::Task<void> claim_for(api::Ptr<Pod> pod, std::string volume) {
        const std::string& ns = pod->metadata().namespace_();
        const std::string name = pod->metadata().name() + "-" + volume;
        const auto there = claims_.get_as<Claim>(api::key_of(ns, name));
        if (there != nullptr) {
            const std::string why = api::check_ephemeral_owner(*pod, *there);
            if (why.empty()) co_return base::Status();
            co_return base::invalid_argument(why);
        }
        auto claim = std::make_shared<Claim>();
        for (const auto& one : pod->spec().volumes()) {
            if (one.name() != volume) continue;
            const auto& wanted = one.volumesource().ephemeral().volumeclaimtemplate();
            *claim->mutable_metadata()->mutable_labels() = wanted.metadata().labels();
            *claim->mutable_metadata()->mutable_annotations() = wanted.metadata().annotations();
            *claim->mutable_spec() = wanted.spec();
        }
        claim->mutable_metadata()->set_name(name);
        claim->mutable_metadata()->set_namespace_(ns);
        *claim->mutable_metadata()->add_ownerreferences() = api::controller_ref(*pod);
        recheck_uncached(queue(), api::key_of(*pod));
        const auto made = co_await client_->create<Claim>(std::move(claim));
        if (!made && !api::is_already_exists(made.error()))
            co_return made.error().with_context("create PVC " + name);
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& pods_;
    api::Informer& claims_;
};

}  // namespace

std::unique_ptr<api::Controller> make_ephemeral_volumes(base::Loop& loop,
                                                        std::shared_ptr<api::Client> client,
                                                        api::Informers& informers,
                                                        api::EventRecorder& events) {
    return std::make_unique<EphemeralVolumes>(loop, std::move(client), informers, events);
}

}  // namespace controllers
