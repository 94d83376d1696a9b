#pragma once
// Verb: what a request does, as authorization names it. Pure.

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

namespace apiserver {

enum class Verb : std::uint8_t {
    kGet,
    kList,
    kWatch,
    kCreate,
    kUpdate,
    kPatch,
    kDelete,
    kDeleteCollection,
    kProxy,
    kOther,
};

constexpr Verb verb_named(std::string_view name) {
    constexpr auto kNames =
        std::to_array<std::string_view>({"get", "list", "watch", "create", "update", "patch",
                                         "delete", "deletecollection", "proxy"});
    static_assert(kNames.size() == static_cast<std::size_t>(Verb::kOther));
    return static_cast<Verb>(std::ranges::find(kNames, name) - kNames.begin());
}

constexpr bool is_read(Verb verb) {
    return verb == Verb::kGet || verb == Verb::kList || verb == Verb::kWatch;
}
constexpr bool is_deletion(Verb verb) {
    return verb == Verb::kDelete || verb == Verb::kDeleteCollection;
}

}  // namespace apiserver
