// Merging a configuration into an object, and taking fields out of one.

#include "api/schema/apply/merge.h"

#include <fmt/format.h>

#include <set>

#include "api/codec/duplicates.h"
#include "api/codec/json.h"
#include "api/schema/apply/shape.h"

namespace api::apply {

namespace json = boost::json;

namespace {

// Empty: nothing is left to be said.
using Merged = std::optional<json::value>;

base::Result<Merged> merge_values(const json::value* live, const json::value* config,
                                  const Type& type);

base::Result<Merged> merge_maps(const json::value* live, const json::value* config,
                                const Type& type) {
    json::object out;
    base::Status failed;
    zip_members(live, config,
                [&](std::string_view name, const json::value* left, const json::value* right) {
                    auto merged = merge_values(left, right, member_type(type, name));
                    if (!merged) failed = merged.error();
                    if (merged && *merged) out.insert_or_assign(name, std::move(**merged));
                });
    if (!failed) return failed.error();
    return out.empty() ? Merged() : Merged(json::value(std::move(out)));
}

// Puts the elements of two lists into one order: that of the configuration, in which those that
// only the live list has stand before the element that they stood before.
class ListMerger {
  public:
    ListMerger(const Items& live, const Items& config, const Type& type)
        : live_(live), config_(config), type_(type) {}

    base::Result<Merged> run() {
        const auto& wanted = config_.all();
        // Of each wanted element, and the next one that the live list has, too: as they stand
        // there.
        std::vector<const Item*> found(wanted.size());
        std::vector<const Item*> shared(wanted.size());
        for (std::size_t i = wanted.size(); i-- > 0;) {
            found[i] = live_.find(wanted[i].element);
            shared[i] = found[i] != nullptr || i + 1 == wanted.size() ? found[i] : shared[i + 1];
        }
        for (std::size_t i = 0; i < wanted.size(); ++i) {
            TRY_VOID(take_live_before(shared[i]));
            const Item* there = found[i];
            // Which of several equal ones is meant, nobody knows: they are replaced.
            const bool one = there != nullptr && there->values.size() == 1;
            TRY_VOID(take(one ? there->values[0] : nullptr, wanted[i].values[0]));
            if (there != nullptr && at_ < live_.places().size()) ++at_;
        }
        TRY_VOID(take_live_before(nullptr));
        return out_.empty() ? Merged() : Merged(json::value(std::move(out_)));
    }

  private:
    base::Status take_live_before(const Item* stop) {
        for (; at_ < live_.places().size(); ++at_) {
            const Items::Place& place = live_.places()[at_];
            const Item& item = live_.all()[place.item];
            if (&item == stop) break;
            if (config_.find(item.element) == nullptr) TRY_VOID(take(place.value, nullptr));
        }
        return {};
    }
    base::Status take(const json::value* live, const json::value* config) {
        TRY(Merged merged, merge_values(live, config, element_type(type_)));
        if (merged) out_.push_back(std::move(*merged));
        return {};
    }

    const Items& live_;
    const Items& config_;
    const Type& type_;
    std::size_t at_ = 0;  // in live_'s places
    json::array out_;
};

base::Result<Merged> merge_lists(const json::value* live, const json::value* config,
                                 const Type& type) {
    TRY(const Items left, Items::of(live, type));
    TRY(const Items right, Items::of(config, type));
    return ListMerger(left, right, type).run();
}

base::Result<Merged> merge_values(const json::value* live, const json::value* config,
                                  const Type& type) {
    const Shape was = shape_of(live, type);
    const Shape wanted = shape_of(config, type);
    const Shape shape = wanted == Shape::kNothing ? was : wanted;
    const bool other = was != wanted && was != Shape::kNothing && wanted != Shape::kNothing;
    if (other || is_whole(shape, type) || (is_empty(live) && is_empty(config)))
        return Merged(config != nullptr ? *config : *live);
    return shape == Shape::kMap ? merge_maps(live, config, type) : merge_lists(live, config, type);
}

json::value map_without(const json::object& map, const FieldSet& doomed, const Type& type) {
    json::object out;
    for (const auto& [name, value] : map) {
        const PathElement element = field_element(name);
        if (doomed.has(element)) continue;
        const FieldSet& below = doomed.below(element);
        out.insert_or_assign(
            name, below.empty() ? value : without(value, below, member_type(type, name)));
    }
    return out.empty() ? json::value() : json::value(std::move(out));
}

json::value list_without(const json::array& list, const FieldSet& doomed, const Type& type) {
    json::array out;
    for (const auto& value : list) {
        const auto element = element_of(value, type);
        if (element && doomed.has(*element)) continue;
        const bool cut = element && !doomed.below(*element).empty();
        out.push_back(cut ? without(value, doomed.below(*element), element_type(type)) : value);
    }
    return out.empty() ? json::value() : json::value(std::move(out));
}

// Each element below a long key would repeat it.
std::string below(const std::string& path, std::string_view step) {
    return path + std::string(step.substr(0, kMaxProblemPath - path.size()));
}

class FaultFinder {
  public:
    void look_at(const json::value& value, const Type& type, const std::string& path);
    std::vector<std::string> take() { return std::move(faults_); }

  private:
    void map(const json::object& map, const Type& type, const std::string& path);
    void list(const json::array& list, const Type& type, const std::string& path);
    void add(const std::string& path, std::string_view what) {
        if (faults_.size() < kMaxProblems)
            faults_.push_back(path.empty() ? std::string(what) : fmt::format("{}: {}", path, what));
    }
    void expect(bool right, std::string_view what, const json::value& value,
                const std::string& path) {
        if (!right) add(path, fmt::format("expected {}, got {}", what, json_text(value)));
    }

    std::vector<std::string> faults_;
};

void FaultFinder::look_at(const json::value& value, const Type& type, const std::string& path) {
    if (value.is_null()) return;
    switch (type.kind) {
        case Type::Kind::kNumber:
            return expect(value.is_number(), "numeric (int or float)", value, path);
        case Type::Kind::kString:
            return expect(value.is_string(), "string", value, path);
        case Type::Kind::kBoolean:
            return expect(value.is_bool(), "boolean", value, path);
        case Type::Kind::kScalar:
            return expect(!value.is_structured(), "any scalar", value, path);
        case Type::Kind::kMap:
            if (const auto* object = value.if_object()) return map(*object, type, path);
            return expect(false, "map", value, path);
        case Type::Kind::kList:
            if (const auto* array = value.if_array()) return list(*array, type, path);
            return expect(false, "list", value, path);
        case Type::Kind::kUntyped:
            return;
    }
}

void FaultFinder::map(const json::object& map, const Type& type, const std::string& path) {
    for (const auto& [name, value] : map) {
        const std::string at = below(path, "." + std::string(name));
        const Type* member = type.member(name);
        if (member == nullptr) return add(at, "field not declared in schema");
        look_at(value, *member, at);
    }
}

void FaultFinder::list(const json::array& list, const Type& type, const std::string& path) {
    std::set<PathElement> seen;
    for (std::size_t i = 0; i < list.size(); ++i) {
        PathElement element{PathElement::Kind::kIndex, std::to_string(i)};
        if (!type.atomic) {
            auto known = element_of(list[i], type);
            if (!known) return add(path, fmt::format("element {}: {}", i, known.error().message));
            element = std::move(*known);
            if (!seen.insert(element).second)
                add(path, "duplicate entries for key " + element.to_string());
        }
        look_at(list[i], element_type(type), below(path, element.to_string()));
    }
}

}  // namespace

base::Result<json::value> merge(const json::value& live, const json::value& config,
                                const Type& type) {
    TRY(Merged merged, merge_values(&live, &config, type));
    return merged ? std::move(*merged) : json::value(json::object());
}

json::value without(const json::value& value, const FieldSet& doomed, const Type& type) {
    const Shape shape = shape_of(&value, type);
    if (shape == Shape::kScalar) return value;
    if (is_whole(shape, type)) return {};
    if (const auto* object = value.if_object()) return map_without(*object, doomed, type);
    if (const auto* array = value.if_array()) return list_without(*array, doomed, type);
    return {};
}

std::vector<std::string> faults_of(const json::value& config, const Type& type) {
    FaultFinder finder;
    finder.look_at(config, type, "");
    return finder.take();
}

}  // namespace api::apply
