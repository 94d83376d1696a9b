#include "api/status.h"
#include "api/util.h"
#include "controllers/workloads/job.h"
#include "controllers/workloads/job_status.h"

namespace controllers {
namespace {

using api::batch::Job;
constexpr int kWorkers = 5;

// When the Job expires; nullopt if it has no TTL, or its finish time is unknown.
std::optional<WallTime> expiry(const Job& job) {
    if (!job.spec().has_ttlsecondsafterfinished() || api::is_deleting(job)) return std::nullopt;
    for (const auto& condition : job.status().conditions())
        if ((condition.type() == "Complete" || condition.type() == "Failed") &&
            condition.status() == "True" && condition.has_lasttransitiontime())
            return api::from_time(condition.lasttransitiontime()) +
                   std::chrono::seconds(job.spec().ttlsecondsafterfinished());
    return std::nullopt;
}

class TtlAfterFinished final : public api::Controller {
  public:
    TtlAfterFinished(base::Loop& loop, std::shared_ptr<api::Client> client,
                     api::Informers& informers)
        : Controller("ttl-after-finished-controller", loop, kWorkers),
          client_(std::move(client)),
          jobs_(informers.of<Job>()) {
        jobs_.on_change([this](const auto&, const auto& now) {
            if (now != nullptr && expiry(api::as<Job>(*now))) queue().add(api::key_of(*now));
        });
    }

  private:
    // Whether `at` is still to come: the key then comes again.
    bool must_wait(const std::string& key, std::optional<WallTime> at) {
        const auto wait = std::chrono::ceil<base::Millis>(*at - api::wall_now());
        if (wait > base::Millis(0)) queue().add_after(key, wait);
        return wait > base::Millis(0);
    }

    base::Task<void> reconcile(std::string key) override {
        const auto job = jobs_.get_as<Job>(key);
        const auto at = job == nullptr ? std::nullopt : expiry(*job);
        if (!at || must_wait(key, at)) co_return base::Status();
        const auto& m = job->metadata();
        // It may have been given more time.
        const auto fresh = co_await client_->get<Job>(m.namespace_(), m.name());
        if (!fresh && api::is_not_found(fresh.error())) co_return base::Status();
        if (!fresh) co_return fresh.error();
        const auto due = expiry(**fresh);
        if (!due || must_wait(key, due)) co_return base::Status();
        api::DeleteOptions options;
        options.propagation_policy = "Foreground";
        options.uid = (*fresh)->metadata().uid();
        const auto removed =
            co_await client_->remove<Job>(m.namespace_(), m.name(), std::move(options));
        if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& jobs_;
};

}  // namespace

std::unique_ptr<api::Controller> make_ttl_after_finished(base::Loop& loop,
                                                         std::shared_ptr<api::Client> client,
                                                         api::Informers& informers) {
    return std::make_unique<TtlAfterFinished>(loop, std::move(client), informers);
}

}  // namespace controllers
