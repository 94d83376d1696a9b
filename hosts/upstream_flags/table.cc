#include "hosts/upstream_flags/table.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/check.h"

namespace hosts::upstream_flags {
namespace {

#include "hosts/upstream_flags/tables.inc"

using Fields = std::vector<std::string_view>;

std::vector<Fields> rows_of(std::string_view tsv, std::size_t columns) {
    std::vector<Fields> out;
    for (const auto line : split_fields(tsv, '\n'))
        if (!line.starts_with('#')) out.emplace_back(split_fields(line, '\t')).resize(columns);
    return out;
}

// `names` has the enumerators in their order.
template <class Enum>
Enum enumerator(std::string_view names, std::string_view name) {
    const Fields all = split_fields(names, ' ');
    const auto it = std::ranges::find(all, name);
    CHECK(it != all.end(), "flags.tsv: {} is not one of {}", name, names);
    return static_cast<Enum>(it - all.begin());
}

auto read_flags() {
    std::map<Component, FlagTable> out;
    for (const Fields& row : rows_of(kFlagsTsv, 6)) {
        const FlagInfo info{
            enumerator<Support>("same renamed separate checked fixed ignored rejected", row[1]),
            enumerator<ValueType>("bool text seconds file list texts files", row[2]), row[4],
            row[5]};
        for (const char letter : row[0])
            for (const auto name : split_fields(row[3], ' ')) {
                const auto component = enumerator<Component>("a c s e", {&letter, 1});
                const bool is_new = out[component].try_emplace(name, info).second;
                CHECK(is_new, "flags.tsv lists {} twice", name);
            }
    }
    return out;
}

}  // namespace

std::vector<std::string_view> split_fields(std::string_view text, char separator) {
    Fields out;
    while (!text.empty())
        out.push_back(base::trim(base::take_until(&text, separator), " "));
    return out;
}

const FlagTable& flags_of(Component component) {
    static const auto kFlags = read_flags();
    return kFlags.at(component);
}

const FlagInfo* find_flag(Component component, std::string_view name) {
    const FlagTable& flags = flags_of(component);
    const auto it = flags.find(name);
    return it == flags.end() ? nullptr : &it->second;
}

std::string_view feature_gate_value(std::string_view name, api::Release release) {
    for (const Fields& row : rows_of(kFeatureGatesTsv, 2))
        if (std::ranges::count(split_fields(row[1], ' '), name) > 0) return row[0];
    const auto* gate = std::ranges::find(api::kFeatureGates, name, &api::ReleaseFact::name);
    if (gate == std::end(api::kFeatureGates)) return {};
    return gate->releases.contains(release) ? "true" : "false";
}

}  // namespace hosts::upstream_flags
