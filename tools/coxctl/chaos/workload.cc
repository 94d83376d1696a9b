#include "tools/coxctl/chaos/workload.h"

#include <fmt/format.h>

#include <boost/asio/detached.hpp>

namespace tools::chaos {
namespace {

template <class T>
base::Awaitable<void> fulfill(base::Task<T> task, std::promise<base::Result<T>> promise) {
    promise.set_value(co_await std::move(task));
}

template <class T>
std::future<base::Result<T>> spawn_on(base::Loop& loop, base::Task<T> task) {
    std::promise<base::Result<T>> promise;
    auto future = promise.get_future();
    boost::asio::co_spawn(loop.context(), fulfill<T>(std::move(task), std::move(promise)),
                          boost::asio::detached);
    return future;
}

}  // namespace

Workload::Workload(const Cluster& cluster, int round, std::uint64_t seed) {
    const history::ClientOptions options{.tls = cluster.admin_tls(),
                                         .prefix = fmt::format("chaos-{}/", round),
                                         .seed = seed,
                                         .is_over = [this] { return is_over_; }};
    datastore_ =
        spawn_on(loop_, history::record(&loop_, add_writers(cluster, &Waits::datastore, options)));
    kubernetes_ =
        spawn_on(loop_, record_counters(&loop_, add_writers(cluster, &Waits::kubernetes, options)));
    loop_.start();
}

history::ClientOptions Workload::add_writers(const Cluster& cluster, base::Millis Waits::*kind,
                                             history::ClientOptions options) {
    options.on_put = [this, first = writers_.size()](std::size_t member) {
        Writer& writer = writers_[first + member];
        const auto now = std::chrono::steady_clock::now();
        const auto wait = now - std::exchange(writer.acknowledged, now);
        writer.longest_wait = std::max(writer.longest_wait, std::chrono::ceil<base::Millis>(wait));
    };
    for (const ClusterMember& member : cluster.members()) {
        const std::string url =
            cluster.member_url(member, kind == &Waits::datastore ? "client" : "api");
        options.endpoints.push_back(net::Endpoint::parse(url).value());
        writers_.push_back({.member = member.name, .kind = kind});
    }
    return options;
}

void Workload::reset_waits() {
    loop_.run_and_wait([&] {
        for (Writer& writer : writers_)
            writer.longest_wait = {};
    });
}

base::Status Workload::check_writes_since(base::SteadyTime time) {
    base::Status out;
    loop_.run_and_wait([&] {
        for (const Writer& writer : writers_)
            if (writer.acknowledged <= time)
                out = base::unavailable(fmt::format(
                    "the {} of {} acknowledges no write",
                    writer.kind == &Waits::datastore ? "datastore" : "API server", writer.member));
    });
    return out;
}

Waits Workload::longest_waits(const ClusterMember& excluded) {
    Waits out;
    loop_.run_and_wait([&] {
        for (const Writer& writer : writers_)
            if (writer.member != excluded.name)
                out.*writer.kind = std::max(out.*writer.kind, writer.longest_wait);
    });
    return out;
}

Workload::Recordings Workload::finish() {
    loop_.run_and_wait([&] { is_over_ = true; });
    return {datastore_.get(), kubernetes_.get()};
}

}  // namespace tools::chaos
