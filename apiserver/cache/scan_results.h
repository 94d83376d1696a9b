#pragma once
// ScanResults: what recent scans of one ObjectCache found, until that cache changes. Every kubelet
// and kube-proxy lists the Services with the same selectors. API loop.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "apiserver/cache/cached.h"

namespace apiserver {

class ScanResults {
  public:
    static constexpr std::size_t kMaxBytes = 512 << 10;

    // Identifies the present state of the cache.
    std::uint64_t generation() const { return generation_; }
    // The cache calls this for every change.
    void invalidate() {
        ++generation_;
        clear();
    }

    // Null if there is none. Valid until the next non-const call.
    const std::vector<CachedPtr>* find(const std::string& query) const {
        const auto it = results_.find(query);
        return it == results_.end() ? nullptr : &it->second;
    }
    // `generation` is that in which the scan began. An outdated or oversized result is ignored. One
    // that does not fit evicts all others.
    void add(const std::string& query, const std::vector<CachedPtr>& objects,
             std::uint64_t generation) {
        constexpr std::size_t kEntryBytes = 128;
        const std::size_t bytes = kEntryBytes + query.size() + objects.size() * sizeof(CachedPtr);
        if (generation != generation_ || bytes > kMaxBytes || results_.contains(query)) return;
        if (bytes_ + bytes > kMaxBytes) clear();
        bytes_ += bytes;
        results_.emplace(query, objects);
    }

  private:
    void clear() {
        results_.clear();
        bytes_ = 0;
    }

    std::map<std::string, std::vector<CachedPtr>> results_;
    std::size_t bytes_ = 0;
    std::uint64_t generation_ = 0;
};

}  // namespace apiserver
