#pragma once
// Types of the Common Expression Language, as the checker knows them. Immutable and shared; any
// thread.

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace api::cel {

struct Type;
using TypePtr = std::shared_ptr<const Type>;

struct Type {
    enum class Kind {
        kDyn,  // known when it runs
        kNull,
        kBool,
        kInt,
        kUint,
        kDouble,
        kString,
        kBytes,
        kDuration,
        kTimestamp,
        kList,      // params: element
        kMap,       // params: key, value
        kObject,    // `fields`
        kOptional,  // params: value
        kType,      // a type as a value
        kOpaque,    // `name`: kubernetes.Quantity, net.IP, …
        kParam      // of a function's signature: A, B
    };
    // How elements of a list belong together: sets and keyed lists are equal in any order, and `+`
    // merges them.
    enum class Merge { kAtomic, kSet, kKeyed };
    struct Field {
        std::string json_name;
        TypePtr type;
    };

    Kind kind = Kind::kDyn;
    std::string name;
    std::vector<TypePtr> params;
    std::map<std::string, Field, std::less<>> fields;  // by their names in expressions
    Merge merge = Merge::kAtomic;
    std::vector<std::string> keys;  // kKeyed: JSON names
    bool no_null = false;           // of a schema that allows no null

    // Null when there is no such field. Reserved words may go without being escaped.
    const Field* field(std::string_view escaped_name) const;
    // "list(int)", "map(string, dyn)": as errors name it.
    std::string text() const;
};

// The name of a kDyn that is an integer or a string.
inline constexpr std::string_view kIntOrString = "int or string";

TypePtr make_type(Type::Kind kind);
TypePtr list_of(TypePtr element);
TypePtr map_of(TypePtr key, TypePtr value);
TypePtr optional_of(TypePtr value);
TypePtr opaque(std::string_view name);

// Reads a type as signatures of functions write it: "list(A)", "map(string, dyn)", "net.IP". CHECKs
// that it is one.
TypePtr parse_type(std::string_view text);

// The name that a JSON field has in expressions: `a-b` is a__dash__b, `in` is __in__. "" for what
// has none.
std::string escape_name(std::string_view json_name);
// Words that cannot be names.
bool is_reserved(std::string_view word);

}  // namespace api::cel
