#pragma once
// Interned: keeps one copy of each distinct value, and numbers them from 0. Two values are the same
// if their descriptions have the same 64-bit hash. References stay valid.

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

namespace model {

using Id = std::uint32_t;

inline std::uint64_t hash_of(std::string_view bytes) {
    return std::hash<std::string_view>{}(bytes);
}

template <class T>
class Interned {
  public:
    Id add(const T& value, std::string_view description) {
        const auto [it, is_new] =
            ids_.try_emplace(hash_of(description), static_cast<Id>(values_.size()));
        if (is_new) values_.push_back(value);
        return it->second;
    }
    Id add(const T& value) {
        std::string description;
        value.describe(&description);
        return add(value, description);
    }
    const T& operator[](Id id) const { return values_[id]; }
    std::size_t size() const { return values_.size(); }

  private:
    boost::unordered_flat_map<std::uint64_t, Id> ids_;
    std::deque<T> values_;
};

}  // namespace model
