#pragma once
// JSON for structs that have BOOST_DESCRIBE_STRUCT. The member upload_error is "uploadError".
// Unlike Boost's own conversion, it ignores unknown fields and keeps the defaults of missing ones,
// so that releases can differ. Pure.

#include <boost/describe.hpp>
#include <boost/json.hpp>
#include <boost/mp11/algorithm.hpp>

#include "base/result.h"

namespace tools {

inline std::string json_field_name(std::string name) {
    for (auto at = name.find('_'); at != name.npos; at = name.find('_', at))
        name.replace(at, 2, 1, char(name[at + 1] - 'a' + 'A'));
    return name;
}

template <class T>
using DescribedFields = boost::describe::describe_members<T, boost::describe::mod_public>;

template <class T, class = DescribedFields<T>>
void tag_invoke(boost::json::value_from_tag /*tag*/, boost::json::value& out, const T& in) {
    boost::json::object& object = out.emplace_object();
    boost::mp11::mp_for_each<DescribedFields<T>>([&](auto field) {
        object[json_field_name(field.name)] = boost::json::value_from(in.*field.pointer);
    });
}

template <class T, class = DescribedFields<T>>
T tag_invoke(boost::json::value_to_tag<T> /*tag*/, const boost::json::value& in) {
    T out;
    boost::mp11::mp_for_each<DescribedFields<T>>([&](auto field) {
        auto& member = out.*field.pointer;
        if (const auto* value = in.as_object().if_contains(json_field_name(field.name)))
            member = boost::json::value_to<std::remove_reference_t<decltype(member)>>(*value);
    });
    return out;
}

template <class T>
std::string json_of(const T& value) {
    return boost::json::serialize(boost::json::value_from(value));
}

// DataLoss, naming `source`, if a field has the wrong type.
template <class T>
base::Result<T> decode_json(const boost::json::value& value, const std::string& source) {
    try {
        return boost::json::value_to<T>(value);
    } catch (const std::exception& e) {
        return base::data_loss("cannot parse " + source + ": " + e.what());
    }
}

template <class T>
base::Result<T> decode_json_text(std::string_view text, const std::string& source) {
    boost::system::error_code is_null_then;
    return decode_json<T>(boost::json::parse(text, is_null_then), source);
}

}  // namespace tools
