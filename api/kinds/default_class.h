#pragma once
// Which of several classes is the default: of those that are marked so the newest, then the first
// by name. Pure.

#include <initializer_list>
#include <memory>
#include <string>

#include "api/object.h"

namespace kinds {

template <class Class>
class DefaultClass {
  public:
    // `marks`: annotations that say so, with "true".
    explicit DefaultClass(std::initializer_list<const char*> marks) : marks_(marks) {}

    void look_at(api::Ptr<Class> one) {
        const auto& m = one->metadata();
        const bool is_marked = std::any_of(marks_.begin(), marks_.end(), [&](const char* mark) {
            const auto it = m.annotations().find(mark);
            return it != m.annotations().end() && it->second == "true";
        });
        if (is_marked && (!found_ || is_before(m, found_->metadata()))) found_ = std::move(one);
    }
    // "" when there is none.
    std::string name() const { return found_ ? found_->metadata().name() : std::string(); }

  private:
    static bool is_before(const api::meta::ObjectMeta& a, const api::meta::ObjectMeta& b) {
        const auto made = a.creationtimestamp().seconds();
        const auto other = b.creationtimestamp().seconds();
        return made != other ? made > other : a.name() < b.name();
    }

    std::initializer_list<const char*> marks_;
    api::Ptr<Class> found_;
};

inline constexpr std::initializer_list<const char*> kDefaultStorageClass = {
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class"};
inline constexpr std::initializer_list<const char*> kDefaultIngressClass = {
    "ingressclass.kubernetes.io/is-default-class"};

}  // namespace kinds
