#include "api/schema/cel/value.h"

#include <algorithm>
#include <boost/json.hpp>
#include <cmath>
#include <map>

#include "api/codec/json.h"
#include "api/schema/cel/convert.h"

namespace api::cel {

namespace json = boost::json;

namespace {

// A list or a map that an expression built. Comparing, printing and freeing it are recursive.
struct Built {
    std::size_t depth = 1;
};

// Without the levels of documents, which have their own limit.
std::size_t built_depth(const Value& value) {
    if (const auto* optional = value.as<Value::Optional>())
        return optional->value ? 1 + built_depth(*optional->value) : 1;
    const auto* built = value.list() != nullptr ? dynamic_cast<const Built*>(value.list())
                                                : dynamic_cast<const Built*>(value.map());
    return built != nullptr ? built->depth : 0;
}

Value within_depth(Value value) {
    if (built_depth(value) <= kMaxJsonDepth) return value;
    return Value::error("the value exceeded max depth of " + std::to_string(kMaxJsonDepth));
}

class VectorList : public List, public Built {
  public:
    explicit VectorList(std::vector<Value> elements) : elements_(std::move(elements)) {
        for (const Value& element : elements_)
            depth = std::max(depth, 1 + built_depth(element));
    }
    std::size_t size() const override { return elements_.size(); }
    Value at(std::size_t i) const override { return elements_[i]; }

  private:
    std::vector<Value> elements_;
};

class MergedList final : public VectorList {
  public:
    MergedList(Value::ListPtr origin, std::vector<Value> elements)
        : VectorList(std::move(elements)), origin_(std::move(origin)) {}
    Type::Merge merge() const override { return origin_->merge(); }
    std::string key_of(const Value& element) const override { return origin_->key_of(element); }

  private:
    Value::ListPtr origin_;
};

// Equal keys have equal texts; of numbers, whatever their type.
std::string key_text(const Value& key) {
    if (key.as<Value::Text>() != nullptr) return "s" + std::string(key.text());
    if (const auto* b = key.as<bool>()) return *b ? "b1" : "b0";
    if (const auto* i = key.as<std::int64_t>()) return "n" + std::to_string(*i);
    if (const auto* u = key.as<std::uint64_t>()) return "n" + std::to_string(*u);
    if (const auto* d = key.as<double>();
        d != nullptr && *d == std::trunc(*d) && std::abs(*d) < 9e18)
        return "n" + std::to_string(static_cast<std::int64_t>(*d));
    return "";
}

class OwnMap final : public Map, public Built {
  public:
    explicit OwnMap(std::vector<std::pair<Value, Value>> entries) {
        for (auto& [key, value] : entries) {
            depth = std::max({depth, 1 + built_depth(key), 1 + built_depth(value)});
            const auto [it, added] = places_.emplace(key_text(key), entries_.size());
            if (added)
                entries_.emplace_back(std::move(key), std::move(value));
            else
                entries_[it->second].second = std::move(value);
        }
    }
    std::size_t size() const override { return entries_.size(); }
    std::optional<Value> find(const Value& key) const override {
        const auto it = places_.find(key_text(key));
        if (it == places_.end()) return std::nullopt;
        return entries_[it->second].second;
    }
    Value key(std::size_t i) const override { return entries_[i].first; }
    Value value(std::size_t i) const override { return entries_[i].second; }

  private:
    std::vector<std::pair<Value, Value>> entries_;
    std::map<std::string, std::size_t> places_;
};

// `a` and `b` have as many elements. Those without a key of their own are compared in order.
bool equal_in_any_order(const List& a, const List& b, Comparer& equal) {
    std::map<std::string, Value> by_key;
    for (std::size_t i = 0; i < b.size(); ++i) {
        Value element = b.at(i);
        std::string key = a.key_of(element);
        if (!equal.visit(key)) return false;
        if (key.empty()) key = "#" + std::to_string(i);
        by_key.emplace(std::move(key), std::move(element));
    }
    for (std::size_t i = 0; i < a.size(); ++i) {
        const Value element = a.at(i);
        const std::string key = a.key_of(element);
        const auto it = by_key.find(key.empty() ? "#" + std::to_string(i) : key);
        if (!equal.visit(key) || it == by_key.end() || !equal(element, it->second)) return false;
    }
    return true;
}

bool equal_lists(const List& a, const List& b, Comparer& equal) {
    if (a.size() != b.size()) return false;
    if (a.merge() != Type::Merge::kAtomic) return equal_in_any_order(a, b, equal);
    if (b.merge() != Type::Merge::kAtomic) return equal_in_any_order(b, a, equal);
    for (std::size_t i = 0; i < a.size(); ++i)
        if (!equal.visit() || !equal(a.at(i), b.at(i))) return false;
    return true;
}

template <class T>
int order(const T& a, const T& b) {
    return a < b ? -1 : b < a ? 1 : 0;
}

std::optional<int> compare_double(double a, double b) {
    if (std::isnan(a) || std::isnan(b)) return std::nullopt;
    return order(a, b);
}

std::optional<int> compare_numbers(const Value& a, const Value& b) {
    const auto *ai = a.as<std::int64_t>(), *bi = b.as<std::int64_t>();
    const auto *au = a.as<std::uint64_t>(), *bu = b.as<std::uint64_t>();
    if (ai != nullptr && bi != nullptr) return order(*ai, *bi);
    if (au != nullptr && bu != nullptr) return order(*au, *bu);
    if (ai != nullptr && bu != nullptr)
        return *ai < 0 ? -1 : order(static_cast<std::uint64_t>(*ai), *bu);
    if (au != nullptr && bi != nullptr)
        return *bi < 0 ? 1 : order(*au, static_cast<std::uint64_t>(*bi));
    const auto as_double = [](const Value& v) {
        if (const auto* i = v.as<std::int64_t>()) return static_cast<double>(*i);
        if (const auto* u = v.as<std::uint64_t>()) return static_cast<double>(*u);
        return *v.as<double>();
    };
    return compare_double(as_double(a), as_double(b));
}

}  // namespace

std::string List::key_of(const Value& element) const {
    return key_text(element);
}

Value Map::value(std::size_t i) const {
    return find(key(i)).value_or(Value());
}

bool Map::equals(const Map& other, Comparer& equal) const {
    if (size() != other.size()) return false;
    for (std::size_t i = 0; i < size(); ++i) {
        const Value k = key(i);
        if (!equal.visit(k.as<Value::Text>() != nullptr ? k.text() : "")) return false;
        const auto left = find(k), right = other.find(k);
        if (!left || !right || !equal(*left, *right)) return false;
    }
    return true;
}

Value::Value(std::string v) {
    auto owner = std::make_shared<const std::string>(std::move(v));
    const std::string_view view = *owner;
    data_ = Text{view, std::move(owner)};
}

Value::Value(std::vector<Value> elements)
    : Value(within_depth(ListPtr(std::make_shared<VectorList>(std::move(elements))))) {}

Value Value::list_like(ListPtr origin, std::vector<Value> elements) {
    return ListPtr(std::make_shared<MergedList>(std::move(origin), std::move(elements)));
}

Value Value::error(std::string message) {
    return Value(Error{std::make_shared<const std::string>(std::move(message))});
}

Value Value::bytes(std::string bytes) {
    return Value(Bytes{std::make_shared<const std::string>(std::move(bytes))});
}

Value Value::some(Value v) {
    return within_depth(Value(Optional{std::make_shared<const Value>(std::move(v))}));
}

Value Value::map(std::vector<std::pair<Value, Value>> entries) {
    return within_depth(MapPtr(std::make_shared<OwnMap>(std::move(entries))));
}

bool Value::is_number() const {
    return as<std::int64_t>() != nullptr || as<std::uint64_t>() != nullptr ||
           as<double>() != nullptr;
}

TypePtr Value::type() const {
    using Kind = Type::Kind;
    // In the order of the variant.
    constexpr Kind kKinds[] = {Kind::kNull,      Kind::kBool,   Kind::kInt,   Kind::kUint,
                               Kind::kDouble,    Kind::kString, Kind::kBytes, Kind::kDuration,
                               Kind::kTimestamp, Kind::kList,   Kind::kMap,   Kind::kOptional,
                               Kind::kType};
    if (const Opaque* o = opaque()) return cel::opaque(o->type_name());
    if (is_error()) return make_type(Kind::kDyn);
    if (const Map* m = map(); m != nullptr && m->is_object()) return make_type(Kind::kObject);
    return make_type(kKinds[data_.index()]);
}

std::size_t Value::size() const {
    if (as<Text>() != nullptr) return count_characters(text());
    if (const auto* b = as<Bytes>()) return b->bytes->size();
    if (const List* l = list()) return l->size();
    if (const Map* m = map()) return m->size();
    return 1;
}

bool equals(const Value& a, const Value& b) {
    return Comparer()(a, b);
}

bool Comparer::operator()(const Value& a, const Value& b) {
    if (deadline_ != nullptr && deadline_->has_passed()) return false;
    if (a.is_number() && b.is_number()) return compare_numbers(a, b) == 0;
    if (a.as<Value::Text>() != nullptr && b.as<Value::Text>() != nullptr)
        return a.text().size() == b.text().size() && spend(a.text().size() / kUnitBytes) &&
               a.text() == b.text();
    // They may just have been decoded, which is much slower than comparing.
    for (const Value* v : {&a, &b})
        if (v->as<Value::Bytes>() != nullptr && !spend(v->size() / (kUnitBytes / 8))) return false;
    if (a.list() != nullptr && b.list() != nullptr) return equal_lists(*a.list(), *b.list(), *this);
    if (a.map() != nullptr && b.map() != nullptr) return a.map()->equals(*b.map(), *this);
    if (a.opaque() != nullptr && b.opaque() != nullptr)
        return a.opaque()->type_name() == b.opaque()->type_name() &&
               a.opaque()->equals(*b.opaque());
    if (const auto* x = a.as<Value::Optional>(), *y = b.as<Value::Optional>();
        x != nullptr && y != nullptr)
        return x->value == nullptr || y->value == nullptr ? x->value == y->value
                                                          : (*this)(*x->value, *y->value);
    if (const auto* x = a.as<TypePtr>(), *y = b.as<TypePtr>(); x != nullptr && y != nullptr)
        return (*x)->kind == (*y)->kind && (*x)->name == (*y)->name;
    if (a.is_null() && b.is_null()) return true;
    return compare(a, b) == 0;
}

std::optional<int> compare(const Value& a, const Value& b) {
    if (a.is_number() && b.is_number()) return compare_numbers(a, b);
    if (const auto* x = a.as<bool>(), *y = b.as<bool>(); x != nullptr && y != nullptr)
        return order(*x, *y);
    if (a.as<Value::Text>() != nullptr && b.as<Value::Text>() != nullptr)
        return order(a.text(), b.text());
    if (const auto* x = a.as<Value::Bytes>(), *y = b.as<Value::Bytes>();
        x != nullptr && y != nullptr)
        return order(*x->bytes, *y->bytes);
    if (const auto* x = a.as<Duration>(), *y = b.as<Duration>(); x != nullptr && y != nullptr)
        return order(*x, *y);
    if (const auto* x = a.as<Timestamp>(), *y = b.as<Timestamp>(); x != nullptr && y != nullptr)
        return order(*x, *y);
    return std::nullopt;
}

std::size_t count_characters(std::string_view text) {
    return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
        return (static_cast<unsigned char>(c) & 0xC0U) != 0x80U;
    }));
}

}  // namespace api::cel
