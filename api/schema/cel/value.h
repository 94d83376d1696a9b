#pragma once
// Value: what expressions compute with. Cheap to copy. Lists, maps and strings may be those of a
// JSON document, which must then outlive all that comes from them. Immutable; any thread.

#include <boost/json/value.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "api/schema/cel/deadline.h"
#include "api/schema/cel/type.h"

namespace api::cel {

class Comparer;
class Value;

class List {
  public:
    virtual ~List() = default;
    virtual std::size_t size() const = 0;
    virtual Value at(std::size_t i) const = 0;
    // kAtomic but for those of a schema.
    virtual Type::Merge merge() const { return Type::Merge::kAtomic; }
    // What tells an element from others in a set or a keyed list, as text; "" for what has none.
    virtual std::string key_of(const Value& element) const;
};

class Map {
  public:
    virtual ~Map() = default;
    virtual std::size_t size() const = 0;
    // nullopt where there is no such key.
    virtual std::optional<Value> find(const Value& key) const = 0;
    virtual Value key(std::size_t i) const = 0;
    // The value of key(i), or null. A map whose keys can be long has it without a lookup.
    virtual Value value(std::size_t i) const;
    // Whether it has fields of a type, not keys.
    virtual bool is_object() const { return false; }
    virtual bool equals(const Map& other, Comparer& equal) const;
};

// Types of libraries: quantities, addresses, ….
class Opaque {
  public:
    virtual ~Opaque() = default;
    virtual std::string_view type_name() const = 0;
    virtual bool equals(const Opaque& other) const = 0;
};

struct Duration {
    std::int64_t nanos = 0;
    auto operator<=>(const Duration&) const = default;
};
struct Timestamp {
    std::int64_t seconds = 0;  // since 1970
    std::int32_t nanos = 0;
    std::int32_t offset_s = 0;  // east of UTC, as it was written. It affects only the text
    auto operator<=>(const Timestamp& other) const {
        return seconds != other.seconds ? seconds <=> other.seconds : nanos <=> other.nanos;
    }
    bool operator==(const Timestamp& other) const { return (*this <=> other) == 0; }
};

class Value {
  public:
    struct Null {};
    struct Text {
        std::string_view view;
        std::shared_ptr<const std::string> owner;  // null: a document's
    };
    struct Bytes {
        std::shared_ptr<const std::string> bytes;
    };
    struct Error {
        std::shared_ptr<const std::string> message;
    };
    struct Optional {
        std::shared_ptr<const Value> value;  // null: none
    };
    using ListPtr = std::shared_ptr<const List>;
    using MapPtr = std::shared_ptr<const Map>;
    using OpaquePtr = std::shared_ptr<const Opaque>;

    Value() : data_(Null()) {}
    Value(bool v) : data_(v) {}
    Value(std::int64_t v) : data_(v) {}
    Value(std::uint64_t v) : data_(v) {}
    Value(double v) : data_(v) {}
    Value(std::string v);
    Value(const char* v) : Value(std::string(v)) {}
    Value(Duration v) : data_(v) {}
    Value(Timestamp v) : data_(v) {}
    Value(ListPtr v) : data_(std::move(v)) {}
    Value(MapPtr v) : data_(std::move(v)) {}
    Value(OpaquePtr v) : data_(std::move(v)) {}
    Value(TypePtr v) : data_(std::move(v)) {}
    Value(std::vector<Value> elements);
    static Value error(std::string message);
    static Value bytes(std::string bytes);
    static Value none() { return Value(Optional()); }
    static Value some(Value v);
    // A list whose elements belong together as those of `origin`.
    static Value list_like(ListPtr origin, std::vector<Value> elements);
    // Text that somebody else keeps.
    static Value borrowed(std::string_view text) { return Value(Text{text, nullptr}); }
    // Keys and values; the last of equal keys counts.
    static Value map(std::vector<std::pair<Value, Value>> entries);
    // A value of a document as `type` says. `type` is kept, `json` is not.
    static Value from_json(const boost::json::value& json, const TypePtr& type);
    static Value from_json(const boost::json::object& json, const TypePtr& type);

    // Null unless it is one.
    template <class T>
    const T* as() const {
        return std::get_if<T>(&data_);
    }
    bool is_null() const { return as<Null>() != nullptr; }
    bool is_error() const { return as<Error>() != nullptr; }
    const std::string& error_message() const { return *as<Error>()->message; }
    bool is_true() const { return as<bool>() != nullptr && *as<bool>(); }
    bool is_number() const;
    // Of a string.
    std::string_view text() const { return as<Text>()->view; }
    const List* list() const { return as<ListPtr>() == nullptr ? nullptr : as<ListPtr>()->get(); }
    const Map* map() const { return as<MapPtr>() == nullptr ? nullptr : as<MapPtr>()->get(); }
    const Opaque* opaque() const {
        return as<OpaquePtr>() == nullptr ? nullptr : as<OpaquePtr>()->get();
    }

    // Its type, as far as it shows: lists and maps are of kDyn.
    TypePtr type() const;
    // Elements, entries, characters or bytes; 1 for all else.
    std::size_t size() const;

  private:
    explicit Value(Text v) : data_(std::move(v)) {}
    explicit Value(Bytes v) : data_(std::move(v)) {}
    explicit Value(Error v) : data_(std::move(v)) {}
    explicit Value(Optional v) : data_(std::move(v)) {}

    std::variant<Null, bool, std::int64_t, std::uint64_t, double, Text, Bytes, Duration, Timestamp,
                 ListPtr, MapPtr, Optional, TypePtr, OpaquePtr, Error>
        data_;
};

// As == in expressions: numbers by their value, whatever their type; what cannot be compared is
// not equal.
bool equals(const Value& a, const Value& b);

// equals() that reports to the current Deadline, if there is one: a step for each nested value that
// it visits, and for each kUnitBytes. Once that has passed, it returns false at once.
class Comparer {
  public:
    static constexpr std::size_t kUnitBytes = 256;

    bool operator()(const Value& a, const Value& b);
    // Counts a nested value and its key. False once the deadline has passed.
    bool visit(std::string_view key = {}) { return spend(1 + (key.size() / kUnitBytes)); }

  private:
    bool spend(std::size_t steps) {
        return deadline_ == nullptr || deadline_->spend(static_cast<std::int64_t>(steps));
    }

    Deadline* deadline_ = Deadline::current();
};

// -1, 0 or 1; nullopt for what has no order (also NaN).
std::optional<int> compare(const Value& a, const Value& b);

// Characters of UTF-8 text.
std::size_t count_characters(std::string_view text);

}  // namespace api::cel
