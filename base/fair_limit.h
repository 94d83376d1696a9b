#pragma once
// FairLimit: a number of bytes that several holders share, and that no single one can use up. A
// holder gets more only if it then has no more than stays free. So the first can take half, the
// next half of the rest, and a newcomer still finds room. Any thread.

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace base {

class FairLimit {
    using Holdings = std::map<std::string, std::size_t>;

  public:
    // Returns its bytes when it is destroyed, which must be before the FairLimit is.
    class Permit {
      public:
        Permit(Permit&& other) noexcept
            : limit_(std::exchange(other.limit_, nullptr)),
              holder_(other.holder_),
              bytes_(other.bytes_) {}
        Permit& operator=(Permit&&) = delete;
        ~Permit() {
            if (limit_ == nullptr) return;
            const std::scoped_lock lock(limit_->mutex_);
            limit_->free_ += bytes_;
            holder_->second -= bytes_;
            if (holder_->second == 0) limit_->held_.erase(holder_);
        }

      private:
        friend class FairLimit;
        Permit(FairLimit* limit, Holdings::iterator holder, std::size_t bytes)
            : limit_(limit), holder_(holder), bytes_(bytes) {}

        FairLimit* limit_;
        Holdings::iterator holder_;
        std::size_t bytes_;
    };

    explicit FairLimit(std::size_t bytes) : free_(bytes) {}
    FairLimit(const FairLimit&) = delete;
    FairLimit& operator=(const FairLimit&) = delete;

    // Nullopt if `holder` has its share. `bytes` is at least 1.
    std::optional<Permit> acquire(const std::string& holder, std::size_t bytes) {
        const std::scoped_lock lock(mutex_);
        const auto known = held_.find(holder);
        if ((known == held_.end() ? 0 : known->second) + 2 * bytes > free_) return std::nullopt;
        const auto entry = held_.try_emplace(holder).first;
        entry->second += bytes;
        free_ -= bytes;
        return Permit(this, entry, bytes);
    }

  private:
    std::mutex mutex_;
    std::size_t free_;
    Holdings held_;  // no entry is 0
};

}  // namespace base
