// Kubernetes' strategic merge patch. What is merged how is in the options of the type's fields; the
// directives are those that kubectl writes.

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <optional>
#include <set>
#include <utility>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/codec/types.h"
#include "api/patch/patch.h"
#include "api/status.h"

namespace api {
namespace {

namespace json = boost::json;

constexpr std::string_view kDirective = "$patch";
constexpr std::string_view kRetainKeys = "$retainKeys";
constexpr std::string_view kDeleteFrom = "$deleteFromPrimitiveList/";
constexpr std::string_view kOrder = "$setElementOrder/";

// What is known of a value's type: a struct, or nothing (maps and free JSON, whose values are
// replaced).
struct Schema {
    const codec::TypeInfo* type = nullptr;
};

// What is known of a field.
struct FieldSchema {
    Schema value;  // of the field, or of the elements
    bool merge = false;
    bool replace = false;
    std::string_view merge_key;
};

base::Error unprocessable(std::string message) {
    return from_status(failure_status("Invalid", 422, std::move(message)));
}

base::Error no_merge_key(const json::value& element, std::string_view key) {
    return bad_request(
        fmt::format("map: {} does not contain declared merge key: {}", json_text(element), key));
}

base::Error bad_directive(const json::value& directive, const json::value& where) {
    return bad_request(
        fmt::format("unknown patch type: {} in map: {}", json_text(directive), json_text(where)));
}

base::Result<FieldSchema> look_up(const Schema& schema, std::string_view key) {
    FieldSchema out;
    if (schema.type == nullptr || schema.type->form != codec::Form::kObject) return out;
    const auto it = schema.type->slots.find(key);
    if (it == schema.type->slots.end())
        return unprocessable(
            fmt::format("unable to find api field in struct {} for the json field \"{}\"",
                        schema.type->descriptor->name(), key));
    const codec::FieldInfo* f = it->second.field;
    if (f == nullptr) return out;
    if (f->message != nullptr && !f->map) out.value.type = &f->child();
    out.merge = f->patch_strategy.find("merge") != std::string::npos;
    out.replace = f->patch_strategy.find("replace") != std::string::npos;
    out.merge_key = f->patch_merge_key;
    return out;
}

bool is_directive(std::string_view key) {
    return key == kDirective || key == kRetainKeys || key.starts_with(kDeleteFrom) ||
           key.starts_with(kOrder);
}

bool has_directive(const json::value& v) {
    const auto* object = v.if_object();
    return object != nullptr && object->contains(kDirective);
}

bool is_deletion(const json::value& v) {
    return has_directive(v) && json_equal(v.at(kDirective), "delete");
}

// What a patch says where there is nothing to merge with: neither directives nor nulls, nor list
// elements that are a directive.
json::value plain(json::value v) {
    if (auto* object = v.if_object()) {
        const auto is_dropped = [](const json::key_value_pair& member) {
            return is_directive(member.key()) || member.value().is_null() ||
                   is_deletion(member.value());
        };
        if (std::ranges::any_of(*object, is_dropped))
            for (auto& member : std::exchange(*object, json::object()))
                if (!is_dropped(member)) object->emplace(member.key(), std::move(member.value()));
        for (auto& member : *object)
            if (member.value().is_structured()) member.value() = plain(std::move(member.value()));
    } else if (auto* array = v.if_array(); array != nullptr && !array->empty()) {
        array->erase(std::remove_if(array->begin(), array->end(), has_directive), array->end());
        for (auto& item : *array)
            item = plain(std::move(item));
    }
    return v;
}

// What makes two elements of a list the same one: their key, or, without one, their value.
std::optional<std::string> identity(const json::value& element, std::string_view merge_key) {
    if (merge_key.empty()) return json_text(element);
    const auto* key = find_member(element, merge_key);
    if (key == nullptr) return {};
    return json_text(*key);
}

// Where in a list an element stands: the first that is the same one.
class Positions {
  public:
    Positions(const json::array& list, std::string_view merge_key) : merge_key_(merge_key) {
        for (std::size_t i = 0; i < list.size(); ++i)
            add(list[i], i);
    }
    void add(const json::value& element, std::size_t at) {
        if (auto id = identity(element, merge_key_)) places_.emplace(std::move(*id), at);
    }
    std::optional<std::size_t> find(const json::value& element) const {
        const auto id = identity(element, merge_key_);
        if (!id) return {};
        const auto it = places_.find(*id);
        if (it == places_.end()) return {};
        return it->second;
    }

  private:
    std::string_view merge_key_;
    boost::unordered_flat_map<std::string, std::size_t> places_;
};

// The list in the order that a patch asks for (`wanted`): its elements in that order; those that
// only the server has stay before what they stood before (`before_at`).
json::array ordered(json::array list, const json::array& wanted, const Positions& before_at,
                    std::string_view merge_key) {
    struct Item {
        json::value* value;
        std::size_t rank;                  // in the list that decides its order
        std::optional<std::size_t> place;  // before
    };
    const Positions wanted_at(wanted, merge_key);
    std::vector<Item> patched;
    std::vector<Item> kept;
    for (auto& item : list) {
        const auto place = before_at.find(item);
        if (const auto rank = wanted_at.find(item))
            patched.push_back({&item, *rank, place});
        else
            kept.push_back({&item, place.value_or(SIZE_MAX), place});
    }
    const auto by_rank = [](const Item& a, const Item& b) { return a.rank < b.rank; };
    std::stable_sort(patched.begin(), patched.end(), by_rank);
    std::stable_sort(kept.begin(), kept.end(), by_rank);
    json::array out;
    out.reserve(list.size());
    std::size_t i = 0;
    std::size_t j = 0;
    while (i < kept.size() || j < patched.size()) {
        bool take_kept = j >= patched.size();
        if (!take_kept && i < kept.size())
            take_kept = kept[i].place && patched[j].place && *kept[i].place < *patched[j].place;
        out.push_back(std::move(*(take_kept ? kept[i++] : patched[j++]).value));
    }
    return out;
}

class StrategicMerger {
  public:
    explicit StrategicMerger(Budget budget) : budget_(budget) {}

    base::Result<json::object> merge(json::object original, json::object patch,
                                     const Schema& schema);

  private:
    static base::Status retain_keys(json::object* original, json::object* patch);
    static base::Status delete_from_list(json::object* original, std::string_view key,
                                         const json::value& doomed);
    base::Status apply_order(json::object* original, json::object* patch, const Schema& schema);
    base::Status merge_field(json::object* original, std::string_view key, json::value change,
                             const Schema& schema);
    base::Result<json::array> merge_list(json::array original, const json::array& patch,
                                         const FieldSchema& field);
    base::Result<json::array> merge_elements(json::array original, const json::array& patch,
                                             const FieldSchema& field);

    Budget budget_;
};

// Keys that the list does not name leave the original.
base::Status StrategicMerger::retain_keys(json::object* original, json::object* patch) {
    const auto* listed = patch->if_contains(kRetainKeys);
    if (listed == nullptr) return {};
    const auto* names = listed->if_array();
    if (names == nullptr) return bad_request("invalid patch format of retainKeys");
    std::set<std::string, std::less<>> kept;
    for (const auto& name : *names) {
        if (!name.is_string()) return bad_request("invalid patch format of retainKeys");
        kept.emplace(name.get_string());
    }
    for (const auto& [key, value] : *patch)
        if (!is_directive(key) && !value.is_null() &&
            kept.find(std::string_view(key)) == kept.end())
            return bad_request("invalid patch format of retainKeys");
    std::vector<std::string> doomed;
    for (const auto& [key, value] : *original)
        if (kept.find(std::string_view(key)) == kept.end()) doomed.emplace_back(key);
    for (const auto& key : doomed)
        original->erase(key);
    patch->erase(kRetainKeys);
    return {};
}

base::Status StrategicMerger::delete_from_list(json::object* original, std::string_view key,
                                               const json::value& doomed) {
    const auto* values = doomed.if_array();
    if (values == nullptr) return bad_request("invalid patch format of primitive list");
    auto* list = original->if_contains(key);
    if (list == nullptr || !list->is_array()) return {};
    json::array left;
    const Positions doomed_at(*values, "");
    for (const auto& item : list->get_array())
        if (!doomed_at.find(item)) left.push_back(item);
    *list = std::move(left);
    return {};
}

base::Status StrategicMerger::apply_order(json::object* original, json::object* patch,
                                          const Schema& schema) {
    std::vector<std::string> directives;
    for (const auto& [key, value] : *patch)
        if (std::string_view(key).starts_with(kOrder)) directives.emplace_back(key);
    for (const auto& directive : directives) {
        const json::value wanted = std::move(patch->at(directive));
        patch->erase(directive);
        const std::string key = directive.substr(kOrder.size());
        if (!wanted.is_array() || key.empty())
            return bad_request("invalid patch format of setElementOrder list");
        TRY(const FieldSchema field, look_up(schema, key));
        const auto list_in = [&](json::object& o) {
            auto* v = o.if_contains(key);
            return v == nullptr ? nullptr : v->if_array();
        };
        json::array* before = list_in(*original);
        const json::array* changes = list_in(*patch);
        if (before == nullptr && changes == nullptr) continue;
        json::array merged = before == nullptr ? json::array() : std::move(*before);
        const Positions before_at(merged, field.merge_key);
        if (changes != nullptr) {
            const Positions wanted_at(wanted.get_array(), field.merge_key);
            for (const auto& item : *changes) {
                if (has_directive(item)) continue;
                if (!wanted_at.find(item))
                    return bad_request(
                        fmt::format("The order in patch list:\n{}\n doesn't match {} "
                                    "list:\n{}\n",
                                    json_text(*changes), "$setElementOrder", json_text(wanted)));
            }
            if (field.merge) {
                TRY(merged, merge_list(std::move(merged), *changes, field));
            } else {
                merged = plain(*changes).get_array();
            }
            patch->erase(key);
        }
        original->insert_or_assign(
            key, ordered(std::move(merged), wanted.get_array(), before_at, field.merge_key));
    }
    return {};
}

base::Result<json::object> StrategicMerger::merge(json::object original, json::object patch,
                                                  const Schema& schema) {
    if (const auto* directive = patch.if_contains(kDirective)) {
        const auto* text = directive->if_string();
        if (text != nullptr && *text == "replace") {
            patch.erase(kDirective);
            return patch;
        }
        if (text != nullptr && *text == "delete") return json::object();
        if (text == nullptr || *text != "merge") return bad_directive(*directive, patch);
        patch.erase(kDirective);
    }
    TRY_VOID(retain_keys(&original, &patch));
    TRY_VOID(apply_order(&original, &patch, schema));
    for (auto& member : patch) {
        const std::string_view name = member.key();
        json::value& change = member.value();
        if (name.starts_with(kDeleteFrom)) {
            TRY_VOID(delete_from_list(&original, name.substr(kDeleteFrom.size()), change));
            continue;
        }
        TRY_VOID(merge_field(&original, name, std::move(change), schema));
    }
    return original;
}

base::Status StrategicMerger::merge_field(json::object* original, std::string_view key,
                                          json::value change, const Schema& schema) {
    if (change.is_null()) {
        original->erase(key);
        return {};
    }
    json::value* before = original->if_contains(key);
    const bool objects = before != nullptr && before->is_object() && change.is_object();
    const bool arrays = before != nullptr && before->is_array() && change.is_array();
    if (!objects && !arrays) {
        if (is_deletion(change))
            original->erase(key);
        else
            original->insert_or_assign(key, plain(std::move(change)));
        return {};
    }
    TRY(const FieldSchema field, look_up(schema, key));
    if (objects && !field.replace) {
        TRY(json::object merged,
            merge(std::move(before->get_object()), std::move(change.get_object()), field.value));
        *before = std::move(merged);
    } else if (arrays && field.merge) {
        TRY(json::array merged,
            merge_list(std::move(before->get_array()), change.get_array(), field));
        *before = std::move(merged);
    } else {
        *before = objects ? std::move(change) : plain(std::move(change));
    }
    return {};
}

base::Result<json::array> StrategicMerger::merge_list(json::array original,
                                                      const json::array& patch,
                                                      const FieldSchema& field) {
    if (original.empty() && patch.empty()) return original;
    const bool of_objects = (patch.empty() ? original : patch)[0].is_object();
    const json::array& first = patch.empty() ? original : patch;
    for (const auto& item : first) {
        if (item.is_array()) return unprocessable("lists of lists are not supported");
        if (item.is_object() != of_objects)
            return unprocessable("list element types are not identical");
    }
    if (of_objects) return merge_elements(std::move(original), patch, field);
    json::array merged;
    std::set<std::string> seen;
    for (const auto* list : {&std::as_const(original), &patch})
        for (const auto& item : *list)
            if (seen.insert(json_text(item)).second) merged.push_back(item);
    return ordered(std::move(merged), patch, Positions(original, ""), "");
}

base::Result<json::array> StrategicMerger::merge_elements(json::array original,
                                                          const json::array& patch,
                                                          const FieldSchema& field) {
    if (field.merge_key.empty())
        return unprocessable("cannot merge lists without merge key for type " +
                             (field.value.type == nullptr
                                  ? std::string("unknown")
                                  : std::string(field.value.type->descriptor->name())));
    const Positions before_at(original, field.merge_key);
    json::array changes;
    json::array doomed;
    bool replace = false;
    for (const auto& element : patch) {
        const auto* object = element.if_object();
        if (object == nullptr) return unprocessable("list element types are not identical");
        const auto* directive = object->if_contains(kDirective);
        if (directive == nullptr) {
            changes.push_back(element);
            continue;
        }
        const auto* text = directive->if_string();
        if (text != nullptr && *text == "replace") {
            replace = true;
        } else if (text != nullptr && *text == "delete") {
            if (find_member(element, field.merge_key) == nullptr)
                return no_merge_key(element, field.merge_key);
            doomed.push_back(element);
        } else if (text != nullptr && *text == "merge") {
            return bad_request("merging lists cannot yet be specified in the patch");
        } else {
            return bad_directive(*directive, element);
        }
    }
    if (replace) return plain(changes).get_array();
    const Positions doomed_at(doomed, field.merge_key);
    const auto is_doomed = [&](const json::value& v) { return doomed_at.find(v).has_value(); };
    if (!doomed.empty())
        original.erase(std::remove_if(original.begin(), original.end(), is_doomed), original.end());
    Positions at(original, field.merge_key);
    std::vector<bool> was_merged(original.size() + changes.size());
    for (const auto& change : changes) {
        if (find_member(change, field.merge_key) == nullptr)
            return no_merge_key(change, field.merge_key);
        if (const auto i = at.find(change)) {
            if (was_merged[*i] && !budget_.draw_value(original[*i])) return budget_.error();
            was_merged[*i] = true;
            TRY(json::object merged,
                merge(std::move(original[*i].get_object()), change.get_object(), field.value));
            original[*i] = std::move(merged);
        } else {
            original.push_back(plain(change));
            at.add(change, original.size() - 1);
        }
    }
    return ordered(std::move(original), changes, before_at, field.merge_key);
}

}  // namespace

base::Result<json::value> strategic_merge_patch(json::value document, json::value patch,
                                                const google::protobuf::Descriptor* type,
                                                Budget budget) {
    if (!patch.is_object())
        return bad_request(
            fmt::format("json: cannot unmarshal {} into Go value of type map[string]interface {{}}",
                        patch.is_array()    ? "array"
                        : patch.is_string() ? "string"
                                            : "value"));
    json::object original =
        document.is_object() ? std::move(document.get_object()) : json::object();
    TRY(json::object merged,
        StrategicMerger(budget).merge(std::move(original), std::move(patch.get_object()),
                                      Schema{&codec::type_info(type)}));
    return json::value(std::move(merged));
}

}  // namespace api
