#pragma once
// YAML as what the tests of api/schema/structural/ need; each CHECKs that the text is it.

#include <boost/json.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "base/check.h"
#include "api/schema/structural/definition.h"
#include "api/schema/structural/schema.h"

namespace structural_test {

inline boost::json::value value(std::string_view yaml) {
    auto out = api::parse_yaml(yaml);
    CHECK(out.has_value(), "{}: {}", out.error().message, yaml);
    return std::move(*out);
}

inline boost::json::object object(std::string_view yaml) {
    return value(yaml).as_object();
}

template <class T>
T message(std::string_view yaml) {
    T out;
    api::JsonProblems problems;
    const auto read = api::from_value(value(yaml), &out, nullptr, &problems);
    CHECK(read.has_value() && problems.empty(), "{}", yaml);
    return out;
}

// Each as "path: text".
inline std::vector<std::string> texts(const api::structural::FieldErrors& errors) {
    std::vector<std::string> out;
    for (const auto& e : errors)
        out.push_back(e.to_string());
    return out;
}

inline std::shared_ptr<const api::structural::Schema> schema(std::string_view yaml) {
    const auto props = message<api::structural::Props>(yaml);
    api::structural::FieldErrors errors;
    auto out = api::structural::Schema::make(&props, &errors);
    CHECK(out != nullptr, "{}: {}", yaml, texts(errors).front());
    return out;
}

}  // namespace structural_test
