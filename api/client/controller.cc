#include "api/client/controller.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include "api/status.h"
#include "base/activity.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/quarantine.h"
#include "api/client/workqueue_metrics.h"

namespace api {
namespace {

using Step = base::ObjectActivity::Step;

bool any_quarantined(Step step, const auto& matches) {
    return std::ranges::any_of(base::g_quarantined_activities, [&](const std::string& text) {
        const auto activity = base::ObjectActivity::parse(text);
        return activity && activity->step == step && matches(*activity);
    });
}

// Handlers register an object's selector. Without that, a sync would find no pods, and would empty
// a Service. A key has no kind, so this covers all objects of that namespace and name.
bool has_skipped_handlers(const std::string& controller, const std::string& key) {
    return any_quarantined(Step::kHandling, [&](const base::ObjectActivity& one) {
        return (one.controller.empty() || one.controller == controller) && one.key == key;
    });
}

// A sync would take an object that the indexes lack for absent.
bool shares_namespace_with_unindexed(const std::string& key) {
    return any_quarantined(Step::kIndexing, [&](const base::ObjectActivity& one) {
        const std::size_t slash = one.key.find('/');
        return slash != one.key.npos && key.starts_with(one.key.substr(0, slash + 1));
    });
}

}  // namespace

Controller::Controller(std::string name, base::Loop& loop, int workers)
    : loop_(loop),
      tasks_(loop),
      name_(std::move(name)),
      workers_(workers),
      queue_(loop, {.name = queue_name_of(name_)}) {}

Controller::~Controller() = default;

void Controller::start() {
    for (int i = 0; i < workers_; ++i)
        tasks_.spawn(name_, work());
}

base::Awaitable<void> Controller::stop() {
    queue_.shut_down();
    co_await tasks_.stop();
}

base::Awaitable<void> Controller::work() {
    for (auto turn_began = base::steady_now();;) {
        // A sync that writes nothing never suspends. A long queue of those, as at startup, must not
        // keep the loop from renewing the leader's Lease.
        if (base::steady_now() - turn_began > base::kTurnLength) {
            co_await boost::asio::post(loop_.context(), boost::asio::use_awaitable);
            turn_began = base::steady_now();
        }
        auto key = co_await queue_.get();
        if (!key) co_return;
        const base::Activity activity(name_, ": syncing ", *key);
        base::Status result;
        if (shares_namespace_with_unindexed(*key))
            queue_.add_after(*key, std::chrono::seconds(2));
        else if (!base::is_quarantined() && !has_skipped_handlers(name_, *key))
            result = co_await reconcile(*key);
        if (result) {
            queue_.forget(*key);
        } else {
            const bool ordinary = is_conflict(result.error()) || is_not_found(result.error()) ||
                                  result.error().code == base::Code::kCancelled;
            base::log(ordinary ? base::LogLevel::kDebug : base::LogLevel::kWarn, name_,
                      "{} failed and will be retried: {}", *key, result.error().to_string());
            queue_.add_rate_limited(*key);
        }
        queue_.done(*key);
    }
}

void Controller::watch_own(Informer& informer) {
    informer.on_change([this](const ObjectPtr& before, const ObjectPtr& now) {
        queue_.add(key_of(now != nullptr ? *now : *before));
    });
}

void Controller::watch_owned(Informer& informer, std::string_view owner_kind) {
    auto enqueue = [this, kind = std::string(owner_kind)](const ObjectPtr& object) {
        if (object == nullptr) return;
        const auto* owner = controller_of(*object);
        if (owner != nullptr && owner->kind() == kind)
            queue_.add(key_of(meta_of(*object).namespace_(), owner->name()));
    };
    informer.on_change([enqueue](const ObjectPtr& before, const ObjectPtr& now) {
        enqueue(before);
        enqueue(now);
    });
}

}  // namespace api
