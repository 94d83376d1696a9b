#pragma once
// FieldSet: a set of paths into an object. It says who owns what: metadata.managedFields carries
// one for each manager, as FieldsV1:
//
//     {"f:spec":{"f:ports":{"k:{\"port\":80,\"protocol\":\"TCP\"}":{".":{},"f:port":{}}}}}
//
// A path may be a member of its own ("."), beside those that begin with it. Text, order and meaning
// are those of structured-merge-diff's fieldpath.Set. Values; pure.

#include <compare>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace api::apply {

// A step of a path. In the order of these kinds, then by their text, numbers as numbers.
struct PathElement {
    enum class Kind : std::uint8_t {
        kField,  // "f:": the name of a field, or a key of a map
        kKey,    // "k:": an element of a list by its keys, a JSON object in the order of names
        kValue,  // "v:": an element of a set, a JSON scalar
        kIndex,  // "i:": a place in a list
    };
    Kind kind = Kind::kField;
    std::string text;  // what follows the colon

    bool operator==(const PathElement&) const = default;
    // `.name`, `[port=80,protocol="TCP"]`, `[="value"]`, `[3]`: how errors show it.
    std::string to_string() const;
};
std::weak_ordering operator<=>(const PathElement& a, const PathElement& b);

using Path = std::vector<PathElement>;
std::string to_string(const Path& path);

class FieldSet {
  public:
    struct Node;

    // Of nodes in any order; those of equal elements become one.
    static FieldSet of(std::vector<Node> nodes);
    // Reads FieldsV1; elements of kinds that nobody knows yet are left out. InvalidArgument for
    // what is none.
    static base::Result<FieldSet> parse(std::string_view fields_v1);
    // FieldsV1: "{}" when it is empty.
    std::string to_json() const;

    bool empty() const { return nodes_.empty(); }
    // Number of members.
    std::size_t size() const;
    bool has(const Path& path) const;
    void insert(const Path& path);
    // Adds `element` itself, where it is a member, and what `below` has below it. Fast in order
    // only.
    void add(PathElement element, bool member, FieldSet below);
    // Takes `element` away, and all that is below it.
    void cut(const PathElement& element);
    // What the set has below `element`.
    const FieldSet& below(const PathElement& element) const;
    bool has(const PathElement& element) const;
    // Calls `f` for each member: those of an object before those further down.
    void for_each(const std::function<void(const Path&)>& f) const;

    FieldSet union_with(const FieldSet& other) const;
    // A path leaves only itself, not what is below it.
    FieldSet difference(const FieldSet& other) const;
    FieldSet intersection(const FieldSet& other) const;
    // union_with() and difference() in place, which copies nothing.
    void merge(FieldSet other);
    void subtract(const FieldSet& other);

    // In order, each a member or with something below it.
    const std::vector<Node>& nodes() const { return nodes_; }
    bool operator==(const FieldSet& other) const;

  private:
    void append_json(std::string* out, bool self) const;
    void for_each_below(Path* path, const std::function<void(const Path&)>& f) const;

    std::vector<Node> nodes_;
};

struct FieldSet::Node {
    PathElement element;
    bool member = false;
    FieldSet below;
    // Not defaulted: Clang 16 does not survive that of types that contain each other.
    bool operator==(const Node& other) const;
};

}  // namespace api::apply
