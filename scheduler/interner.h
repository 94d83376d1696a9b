#pragma once
// Interner: makes equal immutable values share one copy. It does not keep a value alive, and the
// values may outlive it. Pure; one thread.

#include <algorithm>
#include <functional>
#include <memory>
#include <unordered_map>

namespace scheduler {

template <class T, class Hash = std::hash<T>>
class Interner {
  public:
    // Returns the live copy that equals `value`, or else a new one.
    std::shared_ptr<const T> intern(T value) {
        const std::size_t hash = Hash()(value);
        for (auto [it, end] = values_.equal_range(hash); it != end; ++it)
            if (auto known = it->second.lock(); known != nullptr && *known == value) return known;
        if (values_.size() >= sweep_at_) {
            std::erase_if(values_, [](const auto& entry) { return entry.second.expired(); });
            sweep_at_ = std::max(kFirstSweep, 2 * values_.size());
        }
        auto made = std::make_shared<const T>(std::move(value));
        values_.emplace(hash, made);
        return made;
    }

  private:
    static constexpr std::size_t kFirstSweep = 64;

    std::unordered_multimap<std::size_t, std::weak_ptr<const T>> values_;  // by hash
    std::size_t sweep_at_ = kFirstSweep;
};

}  // namespace scheduler
