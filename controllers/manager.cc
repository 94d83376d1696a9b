#include "controllers/manager.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "base/clock.h"
#include "base/log.h"
#include "api/client/controller.h"
#include "api/client/elected.h"
#include "api/client/events.h"
#include "controllers/all.h"
#include "controllers/cache_options.h"
#include "controllers/controller_accounts.h"
#include "controllers/unindexed.h"

namespace controllers {
namespace {

// One term of leadership: its informers and controllers are made anew, so that one who does not
// lead costs nothing.
class Term {
  public:
    Term(base::Loop& loop, const std::shared_ptr<api::Client>& client,
         const ManagerOptions& options, Authority& authority, const api::LeaseTerm& term)
        : sync_grace_(options.cache_sync_grace),
          informers_(loop, client, options.compacts_caches ? cache_options : nullptr),
          tasks_(loop) {
        std::set<std::string> accounts;
        const auto client_of = [&](std::string_view account) {
            if (account.empty() || !options.service_account_client) return client;
            accounts.emplace(account);
            auto own = options.service_account_client(account);
            own->write_in(term);
            return own;
        };
        for (const Row& row : all()) {
            if (options.disabled.contains(row.name)) continue;
            if (row.is_wanted != nullptr && !row.is_wanted(options)) continue;
            const auto own = client_of(row.service_account);
            const auto recorder = [&](const char* component) -> api::EventRecorder& {
                api::EventRecorderOptions o;
                o.component = component;
                o.combine_similar = true;
                events_.push_back(std::make_unique<api::EventRecorder>(loop, own, o));
                return *events_.back();
            };
            const Parts parts{loop,      own,      informers_,    options,
                              authority, recorder, api::wall_now, client_of};
            add(row.make(parts), row.name);
        }
        if (!accounts.empty())
            add(make_controller_accounts(loop, client, informers_, std::move(accounts)));
    }

    void start() {
        for (auto& events : events_)
            events->start();
        informers_.start();
        tasks_.spawn("starting the controllers", run());
    }

    base::Awaitable<void> stop() {
        // Waiters in run() end, too.
        co_await tasks_.stop();
        for (auto& controller : controllers_)
            co_await controller->stop();
        co_await informers_.stop();
        for (auto& events : events_)
            co_await events->stop();
    }

  private:
    struct Pending {
        api::Controller* controller;
        api::Informers::Requested caches;
        std::string_view row;
    };

    // Call right after constructing each controller, which may be null.
    void add(std::unique_ptr<api::Controller> controller, std::string_view row = {}) {
        auto caches = informers_.take_requested();
        if (controller == nullptr) return;
        informers_.assign_handlers(controller->name());
        for (const auto* some : {&caches.required, &caches.optional})
            caches_.insert(caches_.end(), some->begin(), some->end());
        pending_.push_back({controller.get(), std::move(caches), row});
        controllers_.push_back(std::move(controller));
    }

    static std::vector<std::string> unsynced(const std::vector<const api::Informer*>& caches) {
        std::vector<std::string> out;
        for (const auto* informer : caches)
            if (!informer->has_synced()) out.push_back(informer->resource().qualified());
        return out;
    }

    static std::string obstacle_of(const Pending& one) {
        if (waits_for_unindexed(one.row, one.caches)) return "the deletion of a quarantined object";
        return fmt::format("the list of {}", fmt::join(unsynced(one.caches.required), ", "));
    }

    void start_ready(bool needs_optional) {
        std::erase_if(pending_, [&](const Pending& one) {
            const auto synced = std::mem_fn(&api::Informer::has_synced);
            const bool ready =
                !waits_for_unindexed(one.row, one.caches) &&
                std::ranges::all_of(one.caches.required, synced) &&
                (!needs_optional || std::ranges::all_of(one.caches.optional, synced));
            if (ready) one.controller->start();
            return ready;
        });
    }

    // Starts each controller when its own caches have synced, so that a resource that cannot be
    // listed stops only the controllers that depend on it.
    base::Awaitable<void> run() {
        const auto grace_end = base::steady_now() + sync_grace_;
        auto next_warning = grace_end;
        while (!tasks_.stopping()) {
            const auto now = base::steady_now();
            const bool in_grace = now < grace_end;
            const bool has_unindexed = release_unindexed(caches_);
            start_ready(in_grace);
            if (pending_.empty() && !has_unindexed) {
                LOG_INFO("controllers", "all {} controllers started", controllers_.size());
                co_return;
            }
            if (now >= next_warning) {
                next_warning = now + std::chrono::minutes(1);
                for (const auto& one : pending_)
                    LOG_WARN("controllers", "{} has not started: waiting for {}",
                             one.controller->name(), obstacle_of(one));
            }
            const auto slept = co_await base::sleep_for(base::Millis(in_grace ? 5 : 100));
            if (!slept) co_return;
        }
    }

    const base::Millis sync_grace_;
    api::Informers informers_;
    base::TaskGroup tasks_;
    std::vector<std::unique_ptr<api::EventRecorder>> events_;
    std::vector<std::unique_ptr<api::Controller>> controllers_;
    std::vector<const api::Informer*> caches_;
    std::vector<Pending> pending_;  // not started yet
};

}  // namespace

struct Manager::Impl {
    Impl(base::Loop& loop, std::shared_ptr<api::Client> client, ManagerOptions o)
        : options(std::move(o)),
          authority(options.root_ca),
          term(loop, client, "kube-controller-manager", options, [this, &loop, client] {
              return std::make_unique<Term>(loop, client, options, authority, term.term());
          }) {}

    ManagerOptions options;
    Authority authority;
    api::Elected<Term> term;
};

Manager::Manager(base::Loop& loop, std::shared_ptr<api::Client> client, ManagerOptions options)
    : impl_(std::make_unique<Impl>(loop, std::move(client), std::move(options))) {}
Manager::~Manager() = default;

void Manager::start() {
    impl_->term.start();
}
base::Awaitable<void> Manager::stop() {
    co_await impl_->term.stop();
}
void Manager::set_root_ca(std::string pem) {
    impl_->authority.set(std::move(pem));
}
bool Manager::leading() const {
    return impl_->term.leading();
}
std::string Manager::leader() const {
    return impl_->term.holder();
}

}  // namespace controllers
