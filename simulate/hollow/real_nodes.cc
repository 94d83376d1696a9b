#include "simulate/hollow/real_nodes.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/hollow.h"
#include "api/object.h"
#include "api/status.h"
#include "api/util.h"
#include "simulate/hollow/hollow_volumes.h"

namespace tools {

base::Status check_not_real(const api::core::Node& node, bool adopts,
                            std::chrono::system_clock::time_point now) {
    // Twice the time after which a kubelet reports an unchanged status.
    constexpr std::chrono::minutes kSilence{10};
    const auto is_of_kubelet = [&](const auto& entry) {
        return (entry.manager() == "kubelet" || entry.manager() == "k3s") &&
               (!adopts || api::from_time(entry.time()) + kSilence > now);
    };
    if (node.spec().providerid().starts_with(api::kHollowProvider) ||
        std::ranges::none_of(node.metadata().managedfields(), is_of_kubelet))
        return {};
    return base::Error(
        base::Code::kFailedPrecondition,
        fmt::format(
            "the Node {} has a real kubelet, so hollow nodes would take pods that are meant "
            "to run. Use a cluster without real Nodes",
            node.metadata().name()));
}

RealNodeWatch::RealNodeWatch(base::Loop& loop, std::shared_ptr<api::Client> client, bool adopts,
                             std::function<void(base::Status)> on_verdict)
    : client_(client),
      nodes_(loop, std::move(client), api::resource_of<api::core::Node>(),
             {.label_selector = "type!=hollow",
              .first_backoff = base::Millis(20),
              .max_backoff = base::Millis(1000)}),
      until_synced_(loop),
      on_verdict_(std::move(on_verdict)) {
    nodes_.on_change([this, adopts](const api::ObjectPtr&, const api::ObjectPtr& now) {
        if (now == nullptr) return;
        const auto verdict =
            check_not_real(api::as<api::core::Node>(*now), adopts, api::wall_now());
        if (!verdict) conclude(verdict);
    });
    nodes_.start();
    until_synced_.every(base::Millis(5), [this] {
        if (nodes_.has_synced()) conclude({});
    });
}

base::Awaitable<void> RealNodeWatch::stop() {
    has_ended_ = true;
    until_synced_.cancel();
    co_await nodes_.stop();
}

base::Task<void> RealNodeWatch::clear_away_hollow_nodes() {
    if (!has_found_one_) co_return base::Status();
    api::ListOptions all;
    CO_TRY(const api::List nodes,
           co_await client_->list(api::resource_of<api::core::Node>(), "", std::move(all)));
    for (const api::ObjectPtr& object : nodes.items) {
        const auto& node = api::as<api::core::Node>(*object);
        if (!node.spec().providerid().starts_with(api::kHollowProvider)) continue;
        // Another process of hollow nodes may be doing the same.
        const auto done = co_await client_->remove<api::core::Node>("", node.metadata().name());
        if (!done && !api::is_not_found(done.error())) co_return done;
    }
    co_return co_await remove_hollow_class(client_);
}

void RealNodeWatch::conclude(base::Status verdict) {
    until_synced_.cancel();
    if (has_ended_) return;
    has_ended_ = has_found_one_ = !verdict;
    on_verdict_(std::move(verdict));
}

}  // namespace tools
