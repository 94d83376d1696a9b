#include "api/status.h"
#include "controllers/patches.h"
#include "controllers/uncached.h"
#include "controllers/workloads/job.h"
#include "controllers/workloads/job_status.h"

namespace controllers {
namespace {

using api::batch::Job;
using api::core::Pod;
constexpr int kWorkers = 16;

class JobOrphans final : public api::Controller {
  public:
    JobOrphans(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers)
        : Controller("job-orphans", loop, kWorkers),
          client_(std::move(client)),
          jobs_(informers.of<Job>()),
          pods_(informers.of<Pod>()) {
        pods_.index_by_controller();
        pods_.on_change([this](const auto&, const auto& now) {
            if (now != nullptr && is_orphan(api::as<Pod>(*now))) queue().add(api::key_of(*now));
        });
        jobs_.on_change([this](const auto& before, const auto& now) {
            const bool ends = now == nullptr || is_finished(api::as<Job>(*now));
            const bool ended = before != nullptr && is_finished(api::as<Job>(*before));
            if (!ends || (ended && now != nullptr)) return;
            const auto& uid = api::meta_of(now != nullptr ? *now : *before).uid();
            for (const auto& pod : pods_.by_index(api::Informer::kByController, uid))
                if (api::has_finalizer(*pod, kJobTracking)) queue().add(api::key_of(*pod));
        });
    }

  private:
    // Whether there is no job that would ever count the pod, as far as the cache knows.
    bool is_orphan(const Pod& pod) const {
        if (!api::has_finalizer(pod, kJobTracking)) return false;
        const auto* owner = api::controller_of(pod);
        if (owner == nullptr) return true;
        if (owner->kind() != "Job" || owner->apiversion() != "batch/v1") return false;
        return !counts(
            jobs_.get_as<Job>(api::key_of(pod.metadata().namespace_(), owner->name())).get(),
            owner->uid());
    }
    static bool counts(const Job* job, const std::string& uid) {
        return job != nullptr && job->metadata().uid() == uid &&
               (!is_finished(*job) || is_managed_elsewhere(*job));
    }

    base::Task<void> reconcile(std::string key) override {
        const auto pod = pods_.get_as<Pod>(key);
        if (pod == nullptr || !is_orphan(*pod)) co_return base::Status();
        const auto& m = pod->metadata();
        if (const auto* owner = api::controller_of(*pod); owner != nullptr) {
            // The cache may not know a new job yet.
            recheck_uncached(queue(), key);
            const auto job = co_await client_->get<Job>(m.namespace_(), owner->name());
            if (!job && !api::is_not_found(job.error())) co_return job.error();
            if (job && counts(job->get(), owner->uid())) co_return base::Status();
        }
        const auto next = without_finalizer(*pod, kJobTracking);
        const auto written = co_await patch_owners_and_finalizers(client_, pods_.resource(), *next);
        if (!written && !api::is_not_found(written.error())) co_return written.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& jobs_;
    api::Informer& pods_;
};

}  // namespace

std::unique_ptr<api::Controller> make_job_orphans(base::Loop& loop,
                                                  std::shared_ptr<api::Client> client,
                                                  api::Informers& informers) {
    return std::make_unique<JobOrphans>(loop, std::move(client), informers);
}

}  // namespace controllers
