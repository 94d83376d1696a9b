// Values of JSON documents, made when they are asked for.

#include <boost/json.hpp>
#include <limits>

#include "api/codec/json_equal.h"
#include "base/bytes.h"
#include "api/schema/cel/convert.h"

namespace api::cel {

namespace json = boost::json;

namespace {

using Kind = Type::Kind;

const TypePtr& dyn_type() {
    static const TypePtr kDyn = make_type(Kind::kDyn);
    return kDyn;
}

// The type of what a list or map has in it.
const TypePtr& inner(const Type& type) {
    return type.params.empty() ? dyn_type() : type.params.back();
}

class JsonList final : public List {
  public:
    JsonList(const json::array& list, TypePtr type) : list_(list), type_(std::move(type)) {}
    std::size_t size() const override { return list_.size(); }
    Value at(std::size_t i) const override { return Value::from_json(list_[i], inner(*type_)); }
    Type::Merge merge() const override { return type_->merge; }
    std::string key_of(const Value& element) const override {
        if (type_->merge != Type::Merge::kKeyed) return List::key_of(element);
        std::string out;
        const Map* map = element.map();
        for (const auto& key : type_->keys) {
            const auto value = map == nullptr ? std::nullopt : map->find(Value(escape_name(key)));
            const std::string text = value ? List::key_of(*value) : "-";
            out += std::to_string(text.size()) + ":" + text;
        }
        return out;
    }

  private:
    const json::array& list_;
    TypePtr type_;
};

class JsonMap final : public Map {
  public:
    JsonMap(const json::object& map, TypePtr type) : map_(map), type_(std::move(type)) {}
    std::size_t size() const override { return map_.size(); }
    std::optional<Value> find(const Value& key) const override {
        if (key.as<Value::Text>() == nullptr) return std::nullopt;
        const auto* value = map_.if_contains({key.text().data(), key.text().size()});
        if (value == nullptr) return std::nullopt;
        return Value::from_json(*value, inner(*type_));
    }
    Value key(std::size_t i) const override {
        return Value::borrowed((map_.begin() + static_cast<std::ptrdiff_t>(i))->key());
    }
    Value value(std::size_t i) const override {
        return Value::from_json((map_.begin() + static_cast<std::ptrdiff_t>(i))->value(),
                                inner(*type_));
    }

  private:
    const json::object& map_;
    TypePtr type_;
};

// An object of a schema: its fields go by their names in expressions.
class JsonObject final : public Map {
  public:
    JsonObject(const json::object& object, TypePtr type)
        : object_(object), type_(std::move(type)) {}
    std::size_t size() const override { return object_.size(); }
    std::optional<Value> find(const Value& key) const override {
        const auto* field = key.as<Value::Text>() == nullptr ? nullptr : type_->field(key.text());
        const auto* value = field == nullptr ? nullptr : object_.if_contains(field->json_name);
        // A field that is null is not there.
        if (value == nullptr || value->is_null()) return std::nullopt;
        return Value::from_json(*value, field->type);
    }
    Value key(std::size_t i) const override {
        return Value(escape_name((object_.begin() + static_cast<std::ptrdiff_t>(i))->key()));
    }
    bool is_object() const override { return true; }
    // Fields that the type does not know count, too.
    bool equals(const Map& other, Comparer& equal) const override {
        const auto* object = dynamic_cast<const JsonObject*>(&other);
        if (object == nullptr) return Map::equals(other, equal);
        if (object_.size() != object->object_.size()) return false;
        for (const auto& field : object_) {
            const auto* value = object->object_.if_contains(field.key());
            const auto* known = type_->field(escape_name(field.key()));
            if (!equal.visit(field.key()) || value == nullptr) return false;
            // CEL would compare an integer with a double after rounding it.
            if (known == nullptr && value->is_number() && !json_equal(field.value(), *value))
                return false;
            const TypePtr& type = known == nullptr ? dyn_type() : known->type;
            if (!equal(Value::from_json(field.value(), type), Value::from_json(*value, type)))
                return false;
        }
        return true;
    }

  private:
    const json::object& object_;
    TypePtr type_;
};

Value mismatch(const Type& type) {
    if (type.kind == Kind::kObject || type.kind == Kind::kMap)
        return Value::error(
            "invalid data, expected a map for the provided schema with type=object");
    if (type.kind == Kind::kList)
        return Value::error(
            "invalid data, expected an array for the provided schema with type=array");
    return Value::error("invalid data, expected " + type.text());
}

Value from_text(std::string_view text, const Type& type) {
    switch (type.kind) {
        case Kind::kString:
        case Kind::kDyn:
            return Value::borrowed(text);
        case Kind::kTimestamp:
            if (const auto t = parse_time(text)) return *t;
            return mismatch(type);
        case Kind::kDuration:
            if (const auto d = parse_duration(text)) return *d;
            return mismatch(type);
        case Kind::kBytes:
            if (auto bytes = base::base64_decode(text)) return Value::bytes(std::move(*bytes));
            return mismatch(type);
        default:
            return mismatch(type);
    }
}

Value from_number(const json::value& v, const Type& type) {
    const bool integer = v.is_int64();
    const double d = integer         ? static_cast<double>(v.get_int64())
                     : v.is_double() ? v.get_double()
                                     : static_cast<double>(v.get_uint64());
    if (type.kind == Kind::kDouble) return d;
    if (type.kind != Kind::kInt && type.kind != Kind::kDyn) return mismatch(type);
    if (integer) return v.get_int64();
    // 3.0 is an integer to a schema.
    constexpr double kGreatest = 9007199254740991;
    if (type.kind == Kind::kInt && d >= -kGreatest && d <= kGreatest)
        return static_cast<std::int64_t>(d);
    if (type.kind == Kind::kInt) return mismatch(type);
    return d;
}

}  // namespace

Value Value::from_json(const json::value& v, const TypePtr& type) {
    const Kind kind = type->kind;
    if (v.is_null())
        return type->no_null ? error("invalid data, got null for schema with nullable=false")
                             : Value();
    if (type->name == kIntOrString && !v.is_string() && !v.is_int64())
        return error("invalid data, expected XIntOrString value to be either a string or integer");
    if (const auto* s = v.if_string()) return from_text(*s, *type);
    if (const auto* b = v.if_bool())
        return kind == Kind::kBool || kind == Kind::kDyn ? Value(*b) : mismatch(*type);
    if (const auto* list = v.if_array())
        return kind == Kind::kList || kind == Kind::kDyn
                   ? Value(ListPtr(std::make_shared<JsonList>(*list, type)))
                   : mismatch(*type);
    if (const auto* object = v.if_object()) return from_json(*object, type);
    return from_number(v, *type);
}

Value Value::from_json(const json::object& object, const TypePtr& type) {
    if (type->kind == Kind::kObject) return MapPtr(std::make_shared<JsonObject>(object, type));
    if (type->kind == Kind::kMap || type->kind == Kind::kDyn)
        return MapPtr(std::make_shared<JsonMap>(object, type));
    return mismatch(*type);
}

namespace {

std::optional<json::value> list_to_json(const List& list, Budget* budget) {
    json::array out;
    for (std::size_t i = 0; i < list.size(); ++i) {
        auto element = to_json(list.at(i), budget);
        if (!element) return std::nullopt;
        out.push_back(std::move(*element));
    }
    return out;
}

std::optional<json::value> map_to_json(const Map& map, Budget* budget) {
    json::object out;
    for (std::size_t i = 0; i < map.size(); ++i) {
        const Value key = map.key(i);
        if (key.as<Value::Text>() == nullptr || !budget->draw_bytes(key.text().size()))
            return std::nullopt;
        auto value = to_json(*map.find(key), budget);
        if (!value) return std::nullopt;
        out[key.text()] = std::move(*value);
    }
    return out;
}

}  // namespace

std::optional<json::value> to_json(const Value& value, Budget* budget) {
    const auto* bytes = value.as<Value::Bytes>();
    if (!budget->draw(0, value.as<Value::Text>() != nullptr ? value.text().size() : 0) ||
        (bytes != nullptr && !budget->draw_bytes(bytes->bytes->size())))
        return std::nullopt;
    if (value.is_null()) return json::value();
    if (const auto* yes = value.as<bool>()) return json::value(*yes);
    if (const auto* n = value.as<std::int64_t>()) return json::value(*n);
    if (const auto* n = value.as<std::uint64_t>()) return json::value(*n);
    if (const auto* n = value.as<double>()) return json::value(*n);
    if (value.as<Value::Text>() != nullptr) return json::value(value.text());
    if (bytes != nullptr) return json::value(base::base64_encode(*bytes->bytes));
    if (const auto* d = value.as<Duration>()) return json::value(format_duration(*d));
    if (const auto* t = value.as<Timestamp>()) return json::value(format_time(*t));
    if (value.list() != nullptr) return list_to_json(*value.list(), budget);
    if (value.map() != nullptr) return map_to_json(*value.map(), budget);
    return std::nullopt;
}

}  // namespace api::cel
