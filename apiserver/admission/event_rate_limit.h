#pragma once
// EventRateLimiter: the token buckets of the EventRateLimit plugin. The limits apply to the whole
// process, so all API loops share one. Thread-safe.

#include <list>
#include <mutex>

#include "apiserver/config/files.pb.h"
#include "apiserver/external/token_bucket.h"
#include "base/lru_cache.h"
#include "base/result.h"

namespace apiserver {

struct Admitting;

class EventRateLimiter {
  public:
    explicit EventRateLimiter(const files::EventRateLimitConfiguration& config);

    // Counts the write of an Event against every limit. TooManyRequests names an exceeded one.
    base::Status admit(const Admitting& write);

  private:
    std::mutex mutex_;
    std::list<std::pair<files::EventLimit, base::LruCache<TokenBucket>>> limits_;
};

}  // namespace apiserver
