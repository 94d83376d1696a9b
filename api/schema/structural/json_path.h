#pragma once
// JsonPath: the JSONPath of printer columns, scale subresources and selectable fields:
// `.spec.replicas`, `.metadata.labels.a\.b/c`, `.metadata.labels['a.b/c']`, `.spec.ports[0].port`,
// `.status.conditions[?(@.type=="Ready")].status`, `.items[*].name`, `..name`, `[0,2]`, `[1:-1]`.
// What client-go's util/jsonpath reads between braces, without range and end. A value; any thread.

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace api::structural {

class JsonPath {
  public:
    // Leads to the value itself.
    JsonPath() = default;
    // InvalidArgument with what is wrong. At most 100 steps.
    static base::Result<JsonPath> parse(std::string_view text);

    // What the path leads to, in the order of the document; empty where there is nothing. The
    // pointers are into `value`.
    std::vector<const boost::json::value*> find(const boost::json::value& value) const;
    // The same from an object that is no value of another one.
    std::vector<const boost::json::value*> find(const boost::json::object& object) const;

    // The names, if the path has nothing else: {"spec", "replicas"}.
    std::optional<std::vector<std::string>> names() const;
    // The names before any other kind of step. The path reads nothing outside that field.
    std::vector<std::string> leading_names() const;
    // Sets the value at a path of names only; objects that are missing on the way are made. False,
    // and nothing is changed, when the path has other parts or leads through what is no object.
    bool set(boost::json::object* object, boost::json::value value) const;

    struct Step;

  private:
    friend class JsonPathParser;
    std::vector<Step> steps_;
};

// One step from some values to others.
struct JsonPath::Step {
    enum class Kind { kField, kSlice, kAll, kDescend, kUnion, kFilter };
    enum class Op {
        kExists,
        kEqual,
        kNotEqual,
        kLess,
        kLessEqual,
        kGreater,
        kGreaterEqual,
        kMatches
    };

    Kind kind = Kind::kField;
    std::string name;                 // kField
    std::optional<long> first, last;  // kSlice: negative from the end; one element has both
    long stride = 1;
    std::vector<JsonPath> paths;  // kUnion; kFilter: the left operand, and the right one if a path
    Op op = Op::kExists;          // kFilter
    boost::json::value literal;   // kFilter: the right operand, if no path
};

}  // namespace api::structural
