#include "api/schema/structural/scale.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "api/proto/apiextensions_v1.pb.h"
#include "api/schema/structural/node.h"

namespace api::structural {
namespace {

// What Go calls the type of a value.
std::string_view go_type(const boost::json::value& v) {
    if (v.is_string()) return "string";
    if (v.is_bool()) return "bool";
    if (v.is_array()) return "[]interface {}";
    if (v.is_object()) return "map[string]interface {}";
    return is_integer(v) ? "int64" : v.is_null() ? "<nil>" : "float64";
}

std::string mismatch(std::string_view path, const boost::json::value& v, std::string_view wanted) {
    const std::string text = v.is_string() ? std::string(v.get_string())
                             : v.is_null() ? "<nil>"
                                           : shown(v);
    return fmt::format("{} accessor error: {} is of the type {}, expected {}", path, text,
                       go_type(v), wanted);
}

struct Found {
    const boost::json::value* value = nullptr;  // null when there is nothing
    std::string fault;                          // what stands in the way to it
};

// Of a path of names: ".spec.replicas".
Found find(const boost::json::object& object, std::string_view path) {
    const boost::json::object* around = &object;
    Found out;
    for (std::size_t begin = 1, end = 0; begin <= path.size(); begin = end + 1) {
        end = std::min(path.find('.', begin), path.size());
        if (out.value != nullptr && out.value->is_null()) return {};
        if (out.value != nullptr) around = out.value->if_object();
        if (around == nullptr)
            return {nullptr, mismatch(path.substr(0, end), *out.value, "map[string]interface{}")};
        const auto name = path.substr(begin, end - begin);
        out.value = around->if_contains({name.data(), name.size()});
        if (out.value == nullptr) return {};
    }
    return out;
}

void check_replicas(const boost::json::object& object, const std::string& path,
                    FieldErrors* errors) {
    constexpr std::int64_t kMost = 2147483647;
    const auto [v, fault] = find(object, path);
    if (!fault.empty()) errors->push_back(FieldError::invalid(path, 0, fault));
    if (v == nullptr) return;
    if (!is_integer(*v)) {
        errors->push_back(FieldError::invalid(path, 0, mismatch(path, *v, "int64")));
        return;
    }
    const auto replicas = v->to_number<std::int64_t>();
    if (replicas < 0)
        errors->push_back(FieldError::invalid(path, replicas, "should be a non-negative integer"));
    else if (replicas > kMost)
        errors->push_back(
            FieldError::invalid(path, replicas, "should be less than or equal to 2147483647"));
}

}  // namespace

void check_scale(const ScalePaths& paths, const boost::json::object& object, bool status_only,
                 FieldErrors* errors) {
    if (!status_only) check_replicas(object, paths.specreplicaspath(), errors);
    check_replicas(object, paths.statusreplicaspath(), errors);
    const std::string& path = paths.labelselectorpath();
    const auto [selector, fault] = path.empty() ? Found() : find(object, path);
    if (!fault.empty()) errors->push_back(FieldError::invalid(path, "", fault));
    if (selector != nullptr && !selector->is_string())
        errors->push_back(FieldError::invalid(path, "", mismatch(path, *selector, "string")));
}

}  // namespace api::structural
