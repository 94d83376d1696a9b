#pragma once
// BuiltOnce: immutable values that are costly to build, shared by all threads that need them. It
// owns none: a value is freed when its last user drops it, so this is no cache and needs no bound.

#include <map>
#include <memory>
#include <string>

#include "base/guarded.h"

namespace base {

template <class T>
class BuiltOnce {
  public:
    // The value of `key`, which must name everything that `build` reads. Unless the value is in
    // use, this calls `build`, which returns a std::unique_ptr to a T. Meanwhile, other callers
    // with the same key block, and those with other keys do not.
    template <class Build>
    std::shared_ptr<const T> get(const std::string& key, const Build& build) {
        const std::shared_ptr<Slot> slot = slot_of(key);
        const auto value = slot->lock();
        if (*value == nullptr) *value = build();
        return {slot, value->get()};
    }

  private:
    using Slot = Guarded<std::unique_ptr<const T>>;

    std::shared_ptr<Slot> slot_of(const std::string& key) {
        const auto slots = slots_.lock();
        if (const auto found = slots->find(key); found != slots->end())
            if (auto slot = found->second.lock()) return slot;
        std::erase_if(*slots, [](const auto& entry) { return entry.second.expired(); });
        auto slot = std::make_shared<Slot>();
        (*slots)[key] = slot;
        return slot;
    }

    Guarded<std::map<std::string, std::weak_ptr<Slot>>> slots_;
};

}  // namespace base
