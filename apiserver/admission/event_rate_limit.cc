#include "apiserver/admission/event_rate_limit.h"

#include <fmt/format.h>

#include "api/proto/core_v1_event.pb.h"
#include "api/status.h"
#include "apiserver/admission/plugin.h"
#include "base/clock.h"
#include "base/sha256.h"

namespace apiserver {
namespace {

std::string event_limit_key(const std::string& type, const Admitting& write) {
    if (type == "Server") return {};
    if (type == "Namespace") return write.write.namespace_name;
    if (type == "User") return write.context.user.name;
    const auto& event = *write.object_as<api::core::Event>();
    const auto& about = event.involvedobject();
    return event.source().component() + event.source().host() + about.kind() + about.namespace_() +
           about.name() + about.uid() + about.apiversion();
}

}  // namespace

EventRateLimiter::EventRateLimiter(const files::EventRateLimitConfiguration& config) {
    constexpr int kDefaultCacheSize = 4096;
    constexpr std::size_t kDigestBytes = 32;
    for (const auto& limit : config.limits())
        limits_.emplace_back(limit,
                             (limit.cachesize() > 0 ? limit.cachesize() : kDefaultCacheSize) *
                                 base::LruCache<TokenBucket>::entry_bytes(kDigestBytes));
}

base::Status EventRateLimiter::admit(const Admitting& write) {
    base::Status out;
    for (auto& [limit, buckets] : limits_) {
        const std::string key = event_limit_key(limit.type(), write);
        const std::string digest = base::sha256(key);  // the client chooses the key's length
        const std::lock_guard lock(mutex_);
        if (buckets.find(digest) == nullptr)
            buckets.put(digest, TokenBucket(limit.qps(), limit.burst()), 0);
        if (!buckets.find(digest)->take(base::steady_now()))
            out = api::too_many_requests(
                fmt::format("Too many requests: limit reached on type {} for key {}", limit.type(),
                            key),
                0);
    }
    return out;
}

base::Status limit_event_rate(const Admitting& write) {
    // As upstream, writes through events.k8s.io are not limited.
    if (write.context.dry_run || !write.write.asked->group.empty()) return {};
    return write.config().event_limiter->admit(write);
}

}  // namespace apiserver
