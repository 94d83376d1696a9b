// RFC 6902 and RFC 7386.

#include <fmt/format.h>

#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>
#include <optional>

#include "api/codec/json_equal.h"
#include "api/patch/patch.h"
#include "api/status.h"
#include "base/ascii.h"
#include "base/planted_cluster.h"
#include "base/split.h"

namespace api {
namespace {

namespace json = boost::json;

constexpr std::size_t kMaxOperations = 10'000;
// Elements that all changes of a patch may push to another place in their arrays.
constexpr std::size_t kMaxShifted = 50'000'000;

base::Error does_not_apply(std::string why) {
    auto s = failure_status(
        "Invalid", 422,
        "the server rejected our request due to an error in our request: " + std::move(why));
    s.mutable_details();
    return from_status(std::move(s));
}

base::Error no_patch(std::string_view why) {
    return bad_request(fmt::format("error decoding patch: {}", why));
}

using Tokens = std::vector<std::string>;

base::Result<Tokens> pointer(std::string_view text) {
    Tokens out;
    if (text.empty()) return out;
    if (std::ranges::count(text, '/') > kMaxJsonDepth)
        return no_patch(fmt::format("a path exceeded max depth of {}", kMaxJsonDepth));
    // Upstream ignores what precedes the first slash.
    if (text.find('/') == std::string_view::npos)
        return does_not_apply(fmt::format("the path \"{}\" does not begin with '/'", text));
    text.remove_prefix(text.find('/') + 1);
    for (const std::string_view part : base::split(text, '/')) {
        std::string& token = out.emplace_back(part);
        // In this order, so that "~01" becomes "~1" (RFC 6901, section 4).
        boost::replace_all(token, "~1", "/");
        boost::replace_all(token, "~0", "~");
    }
    return out;
}

// One of `size` positions; negative ones count from the end, as upstream's do.
std::optional<std::size_t> position(std::string_view token, std::size_t size) {
    if (token.starts_with('+') && !token.starts_with("+-")) token.remove_prefix(1);
    const auto index = base::parse_number<std::int64_t>(token);
    if (!index) return {};
    const std::int64_t v = *index < 0 ? *index + static_cast<std::int64_t>(size) : *index;
    if (v < 0 || static_cast<std::size_t>(v) >= size) return {};
    return static_cast<std::size_t>(v);
}

json::value* child(json::value* v, const std::string& token) {
    if (auto* object = v->if_object()) return object->if_contains(token);
    if (auto* array = v->if_array()) {
        const auto at = position(token, array->size());
        return at ? &(*array)[*at] : nullptr;
    }
    return nullptr;
}

class JsonPatcher {
  public:
    JsonPatcher(json::value document, Budget budget)
        : document_(std::move(document)), budget_(budget) {}

    base::Status apply(const json::value& operation);
    json::value take() { return std::move(document_); }
    bool test_failed() const { return test_failed_; }

  private:
    json::value* find(const Tokens& path, std::size_t depth) {
        json::value* at = &document_;
        for (std::size_t i = 0; i < depth && at != nullptr; ++i)
            at = child(at, path[i]);
        return at;
    }
    // For a path that leads to no value: whether it ends in an object.
    bool lacks_member(const Tokens& path) {
        const json::value* parent = find(path, path.size() - 1);
        return parent != nullptr && parent->is_object();
    }
    base::Status add(const Tokens& path, json::value value);
    base::Status remove(const Tokens& path);
    base::Status replace(const Tokens& path, json::value value);
    base::Status test(const Tokens& path, const json::value& value);
    base::Status draw(const Tokens& path, const json::value& value) {
        if (budget_.draw_value(value, path.size())) return {};
        return budget_.error();
    }
    base::Status shift(std::size_t elements) {
        shifted_ += elements;
        if (shifted_ <= kMaxShifted) return {};
        return request_entity_too_large("the JSON patch shifts too many array elements");
    }
    base::Error missing(std::string_view op, const Tokens& path) const {
        return does_not_apply(fmt::format(
            "{} operation does not apply: doc is missing path: \"/{}\"", op, fmt::join(path, "/")));
    }

    json::value document_;
    Budget budget_;
    bool test_failed_ = false;
    std::size_t shifted_ = 0;
};

base::Status JsonPatcher::add(const Tokens& path, json::value value) {
    json::value* parent = path.empty() ? nullptr : find(path, path.size() - 1);
    if (parent == nullptr) return missing("add", path);
    if (auto* object = parent->if_object()) {
        object->insert_or_assign(path.back(), std::move(value));
        return {};
    }
    auto* array = parent->if_array();
    if (array == nullptr) return missing("add", path);
    const auto at = path.back() == "-" ? array->size() : position(path.back(), array->size() + 1);
    if (!at) return missing("add", path);
    TRY_VOID(shift(array->size() - *at));
    array->insert(array->begin() + static_cast<std::ptrdiff_t>(*at), std::move(value));
    return {};
}

base::Status JsonPatcher::remove(const Tokens& path) {
    json::value* parent = path.empty() ? nullptr : find(path, path.size() - 1);
    if (parent == nullptr || child(parent, path.back()) == nullptr) return missing("remove", path);
    if (auto* object = parent->if_object()) {
        object->erase(path.back());
    } else {
        auto& array = parent->get_array();
        const std::size_t at = *position(path.back(), array.size());
        TRY_VOID(shift(array.size() - at));
        array.erase(array.begin() + static_cast<std::ptrdiff_t>(at));
    }
    return {};
}

base::Status JsonPatcher::replace(const Tokens& path, json::value value) {
    json::value* at = find(path, path.size());
    // As upstream's does, it makes a member that is not there.
    json::value* parent = path.empty() ? nullptr : find(path, path.size() - 1);
    if (at == nullptr && parent != nullptr && parent->is_object())
        at = &parent->get_object()[path.back()];
    if (at == nullptr) return missing("replace", path);
    if (path.empty() && !value.is_structured())
        return does_not_apply("replace operation value must be object or array");
    *at = std::move(value);
    return {};
}

base::Status JsonPatcher::test(const Tokens& path, const json::value& value) {
    const json::value* at = find(path, path.size());
    // A member that its object lacks is null.
    if (at == nullptr && !lacks_member(path)) return missing("test", path);
    const bool same = at == nullptr ? value.is_null() : json_equal(*at, value);
    if (same) return {};
    test_failed_ = true;
    return does_not_apply(
        fmt::format("testing value /{} failed: test failed", fmt::join(path, "/")));
}

base::Status JsonPatcher::apply(const json::value& operation) {
    const auto member = [&](std::string_view key) -> const json::value& {
        static const json::value kNull;
        const auto* v = operation.is_object() ? operation.get_object().if_contains(key) : nullptr;
        return v != nullptr ? *v : kNull;
    };
    const std::string_view op = member("op").is_string() ? member("op").get_string().subview() : "unknown";
    if (op != "add" && op != "remove" && op != "replace" && op != "test" && op != "move" &&
        op != "copy")
        return does_not_apply(fmt::format("Unexpected kind: {}", op));
    const auto tokens = [&](std::string_view key) -> base::Result<Tokens> {
        if (member(key).is_string()) return pointer(member(key).get_string());
        return does_not_apply(fmt::format("{} operation failed to decode {}", op, key));
    };
    TRY(const Tokens path, tokens("path"));
    // Go's `omitempty` drops a null value.
    const json::value& value = member("value");
    if (op == "remove") return remove(path);
    if (op == "test") return test(path, value);
    if (op == "add" || op == "replace") {
        TRY_VOID(draw(path, value));
        return op == "add" ? add(path, value) : replace(path, value);
    }
    TRY(const Tokens from, tokens("from"));
    if (from.empty()) return missing(op, from);
    json::value* source = find(from, from.size());
    // To upstream a member that is not there is null.
    if (source == nullptr && op == "copy" && lacks_member(from)) return add(path, nullptr);
    if (source == nullptr) return missing(op, from);
    if (op == "copy" || (path.size() > from.size() && !PLANTED("move-depth-uncounted")))
        TRY_VOID(draw(path, *source));
    if (op == "copy") return add(path, *source);
    json::value moved = std::move(*source);
    TRY_VOID(remove(from));
    return add(path, std::move(moved));
}

void drop_null_members(json::value* value) {
    if (auto* array = value->if_array())
        for (auto& element : *array)
            drop_null_members(&element);
    auto* object = value->if_object();
    if (object == nullptr) return;
    for (auto member = object->begin(); member != object->end();) {
        drop_null_members(&member->value());
        member = member->value().is_null() ? object->erase(member) : member + 1;
    }
}

}  // namespace

base::Result<std::size_t> check_json_patch(const json::value& patch) {
    // That is how Go writes a slice without elements.
    if (patch.is_null()) return std::size_t{0};
    if (!patch.is_array()) return no_patch("a JSON patch must be an array of operations");
    for (const auto& operation : patch.get_array())
        if (!operation.is_object() && !operation.is_null())
            return no_patch("an operation is not an object");
    return patch.get_array().size();
}

base::Result<json::value> json_patch(const json::value& document, const json::value& patch,
                                     OnFailedTest on_failed_test, Budget budget) {
    TRY(const std::size_t operations, check_json_patch(patch));
    if (operations == 0) return document;
    if (operations > kMaxOperations)
        return request_entity_too_large(
            fmt::format("The allowed maximum operations in a JSON patch is {}, got {}",
                        kMaxOperations, operations));
    JsonPatcher patcher(document, budget);
    for (const auto& operation : patch.get_array()) {
        const auto applied = patcher.apply(operation);
        if (applied) continue;
        if (patcher.test_failed() && on_failed_test == OnFailedTest::kKeepDocument) return document;
        return applied.error();
    }
    return patcher.take();
}

json::value merge_patch(json::value document, const json::value& patch) {
    const auto* changes = patch.if_object();
    if (changes == nullptr) {
        json::value replacement = patch;
        if (!document.is_object()) drop_null_members(&replacement);
        return replacement;
    }
    json::object& out = document.is_object() ? document.get_object() : document.emplace_object();
    for (const auto& [key, change] : *changes) {
        if (change.is_null()) {
            out.erase(key);
        } else {
            json::value& member = out[key];
            member = merge_patch(std::move(member), change);
        }
    }
    return document;
}

}  // namespace api
