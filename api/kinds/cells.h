#pragma once
// A kind's row in a table, as `kubectl get` prints it: what the functions of BuiltIn::cells have in
// common. Pure.

#include <boost/json/array.hpp>
#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "api/selector.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
}

namespace kinds {

// In the order of the kind's columns.
using Cells = boost::json::array;

struct CellContext {
    std::chrono::system_clock::time_point now;
    // "5m12s"; "<unknown>" for a time that is not set.
    std::string age(const api::meta::Time& t) const;
};
std::string age_of(const api::Message& object, const CellContext& context);
// The row of a kind that has no more to say.
template <class T>
Cells named_cells(const T& object, const CellContext& context) {
    return {object.metadata().name(), age_of(object, context)};
}

inline std::string or_else(const std::string& text, const char* otherwise) {
    return text.empty() ? otherwise : text;
}
inline std::string or_none(const std::string& text) {
    return or_else(text, "<none>");
}

template <class List, class Text>
std::string joined(const List& list, Text text, const char* separator = ",") {
    std::string out;
    for (const auto& item : list)
        out += (out.empty() ? "" : separator) + text(item);
    return out;
}
template <class List>
std::string joined(const List& list) {
    return joined(list, [](const std::string& text) { return text; });
}
// The first few, and how many more there are; "" for none.
std::string shortened(const std::vector<std::string>& items);

// "a=b,c=d", in the order of the keys.
std::string selector_text(const api::Labels& labels);
std::string selector_text(const api::meta::LabelSelector& selector);

std::string container_names(const api::core::PodSpec& spec);
std::string container_images(const api::core::PodSpec& spec);

// The status of the condition of that type; "" when there is none.
template <class Conditions>
std::string condition_status(const Conditions& all, std::string_view type) {
    for (const auto& c : all)
        if (c.type() == type) return c.status();
    return {};
}

}  // namespace kinds
