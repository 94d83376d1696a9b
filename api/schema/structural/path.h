#pragma once
// Path: where in an object one is, as a chain on the stack that is told only when something is
// wrong there. Each refers to its parent, which must outlive it.

#include <string>
#include <string_view>

namespace api::structural {

class Path {
  public:
    Path() = default;
    Path field(std::string_view name) const { return {this, name, kNoIndex, false}; }
    // A key of a map: "labels[app]".
    Path key(std::string_view name) const { return {this, name, kNoIndex, true}; }
    Path index(std::size_t i) const { return {this, {}, i, false}; }

    bool is_root() const { return parent_ == nullptr; }

    // "spec.ports[0].name"; "" for the root.
    std::string text() const {
        if (parent_ == nullptr) return std::string();
        std::string out = parent_->text();
        if (index_ != kNoIndex) return out + '[' + std::to_string(index_) + ']';
        // Each error below a long key would repeat it.
        const std::string_view name = name_.substr(0, kLongestName);
        if (key_) return (out.append("[").append(name) + ']');
        if (!out.empty()) out += '.';
        return out.append(name);
    }

  private:
    static constexpr std::size_t kLongestName = 1024;
    static constexpr std::size_t kNoIndex = static_cast<std::size_t>(-1);
    Path(const Path* parent, std::string_view name, std::size_t index, bool key)
        : parent_(parent), name_(name), index_(index), key_(key) {}

    const Path* parent_ = nullptr;
    std::string_view name_;
    std::size_t index_ = kNoIndex;
    bool key_ = false;
};

}  // namespace api::structural
