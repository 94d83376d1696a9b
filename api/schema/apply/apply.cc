#include "api/schema/apply/apply.h"

#include <algorithm>
#include <map>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/status.h"
#include "api/schema/apply/conflicts.h"
#include "api/schema/apply/element.h"
#include "api/schema/apply/last_applied.h"
#include "api/schema/apply/message_types.h"
#include "api/schema/apply/shape.h"

namespace api::apply {

namespace json = boost::json;

namespace {

constexpr const char* kApply = "Apply";

// An object in each version that somebody asks for.
class Versioned {
  public:
    Versioned(const json::value& object, std::string version, const Versions& versions)
        : object_(object), version_(std::move(version)), versions_(versions) {}

    base::Result<const json::value*> in(const std::string& version) {
        if (version == version_) return &object_;
        const auto it = others_.find(version);
        if (it != others_.end()) return &it->second;
        TRY(auto converted, versions_.convert(object_, version_, version));
        return &others_.emplace(version, std::move(converted)).first->second;
    }

  private:
    const json::value& object_;
    std::string version_;
    const Versions& versions_;
    std::map<std::string, json::value> others_;
};

class ObjectChanges final : public Changes {
  public:
    ObjectChanges(const json::value& before, const json::value& after, const std::string& version,
                  const Versions& versions)
        : before_(before, version, versions),
          after_(after, version, versions),
          versions_(versions) {}

    const Difference* in(const std::string& version) override {
        if (const auto it = known_.find(version); it != known_.end()) return &it->second;
        const Type* type = versions_.type(version);
        if (type == nullptr) return nullptr;
        const auto before = before_.in(version);
        const auto after = after_.in(version);
        if (!before || !after) return nullptr;
        Difference found = compare(**before, **after, *type);
        found.added = found.added.difference(never_owned());
        found.modified = found.modified.difference(never_owned());
        return &known_.emplace(version, std::move(found)).first->second;
    }

  private:
    Versioned before_;
    Versioned after_;
    const Versions& versions_;
    std::map<std::string, Difference> known_;
};

// The whole of an object without some fields: an object, whatever is left.
json::value rest_of(const json::value& object, const FieldSet& doomed, const Type& type) {
    json::value out = without(object, doomed, type);
    return out.is_null() ? json::value(json::object()) : out;
}

// Draws what the field set of `value` will take.
bool draw_field_set(const json::value& value, const Type& type, Budget* budget) {
    if (!value.is_structured() || is_whole(shape_of(&value, type), type)) return true;
    if (value.is_array())
        return std::ranges::all_of(value.get_array(), [&](const json::value& item) {
            // An object is a member under its key, and again as ".".
            return budget->draw(0, 0) && (!item.is_object() || budget->draw(0, 0)) &&
                   draw_field_set(item, element_type(type), budget);
        });
    return std::ranges::all_of(value.get_object(), [&](const auto& member) {
        return budget->draw(0, sizeof(FieldSet::Node) + member.key().size()) &&
               draw_field_set(member.value(), member_type(type, member.key()), budget);
    });
}

class Application {
  public:
    Application(Request request, Managers managers, const Versions& versions)
        : request_(std::move(request)),
          managers_(std::move(managers)),
          versions_(versions),
          version_(request_.author.api_version),
          type_(*versions.type(version_)),
          exists_(!request_.live.is_null()) {
        if (!exists_) request_.live = request_.empty;
    }

    base::Result<Applied> run();

  private:
    base::Status check_config() const;
    void own_what_was_there();
    // `object` without what this manager gives up and nobody else owns.
    base::Result<json::value> prune(json::value object, const Managers::Entry& last) const;
    base::Status settle_conflicts(Changes& changes);

    Request request_;
    Managers managers_;
    const Versions& versions_;
    const std::string version_;
    const Type& type_;
    const bool exists_;
};

base::Status Application::check_config() const {
    const auto faults = faults_of(request_.config, type_);
    if (faults.empty()) return {};
    std::string text = faults.size() == 1 ? faults[0] : "errors:";
    for (std::size_t i = 0; faults.size() > 1 && i < faults.size(); ++i)
        text += "\n  " + faults[i];
    const auto text_of = [&](const json::value* from, const char* name) {
        const auto* value =
            from == nullptr || !from->is_object() ? nullptr : from->get_object().if_contains(name);
        return value != nullptr && value->is_string() ? std::string(value->get_string())
                                                      : std::string();
    };
    const auto* metadata = request_.config.is_object()
                               ? request_.config.get_object().if_contains("metadata")
                               : nullptr;
    return unclassified("failed to create typed patch object (" + text_of(metadata, "namespace") +
                        "/" + text_of(metadata, "name") + "; " +
                        (version_.find('/') == version_.npos ? "/" : "") + version_ +
                        ", Kind=" + text_of(&request_.config, "kind") + "): " + text);
}

// Objects that are older than their managedFields: whoever made them owns all that they say.
void Application::own_what_was_there() {
    if (!exists_ || !managers_.entries().empty()) return;
    Author before = request_.author;
    before.manager = "before-first-apply";
    FieldSet all = compare(request_.empty, request_.live, type_).changed();
    // A Scale has only the replicas.
    if (before.subresource == "scale") all = all.intersection(fields_of(request_.config, type_));
    managers_.of(before, "Update").fields = all.difference(never_owned());
    *managers_.find(before, "Update")->head.mutable_time() = before.time;
    managers_.drop_empty();
}

base::Result<json::value> Application::prune(json::value object,
                                             const Managers::Entry& last) const {
    const std::string& version = last.head.apiversion();
    const Type* type = versions_.type(version);
    if (type == nullptr) return object;
    Versioned merged(object, version_, versions_);
    TRY(const json::value* in_last, merged.in(version));
    const FieldSet given_up = with_declared_fields(last.fields, *type);
    json::value pruned = rest_of(*in_last, given_up, *type);

    // Back comes what anybody owns, in each version in which somebody does.
    std::map<std::string, FieldSet> owned{{version, {}}};
    for (const auto& entry : managers_.entries()) {
        auto& set = owned[entry.head.apiversion()];
        set = set.union_with(entry.fields);
    }
    for (const auto& [owners_version, set] : owned) {
        const Type* owners_type = versions_.type(owners_version);
        if (owners_type == nullptr) continue;
        TRY(const json::value* whole, merged.in(owners_version));
        Versioned cut(pruned, version, versions_);
        TRY(const json::value* left, cut.in(owners_version));
        const auto all_of = [&](const FieldSet& fields) {
            return with_declared_fields(fields, *owners_type);
        };
        const FieldSet doomed = all_of(fields_of(*whole, *owners_type))
                                    .difference(all_of(fields_of(*left, *owners_type)))
                                    .difference(all_of(set));
        const json::value next = rest_of(*whole, doomed, *owners_type);
        Versioned back(next, owners_version, versions_);
        TRY(const json::value* in_version, back.in(version));
        pruned = json::value(*in_version);
    }

    // And what went only with something else, and never was this manager's.
    const FieldSet gone = with_declared_fields(fields_of(*in_last, *type), *type)
                              .difference(with_declared_fields(fields_of(pruned, *type), *type))
                              .intersection(given_up);
    const json::value result = rest_of(*in_last, gone, *type);
    Versioned out(result, version, versions_);
    TRY(const json::value* in_asked, out.in(version_));
    return json::value(*in_asked);
}

base::Status Application::settle_conflicts(Changes& changes) {
    std::erase_if(managers_.entries(), [&](const Managers::Entry& e) {
        return changes.in(e.head.apiversion()) == nullptr;
    });
    const Managers::Entry* own = managers_.find(request_.author, kApply);
    std::vector<Conflict> conflicts;
    for (auto& entry : managers_.entries()) {
        if (&entry == own) continue;
        const Difference& difference = *changes.in(entry.head.apiversion());
        const FieldSet taken = entry.fields.intersection(difference.changed());
        if (!taken.empty()) conflicts.push_back({entry.head, taken});
    }
    if (!request_.force) {
        // Who moves from client-side apply to this one finds the same fields owned by his old self.
        if (request_.author.manager == "kubectl")
            conflicts = without_last_applied(std::move(conflicts), request_.live, version_, type_);
        if (!conflicts.empty()) return conflict_error(std::move(conflicts));
    }
    for (auto& entry : managers_.entries()) {
        if (&entry == own) continue;
        const Difference& difference = *changes.in(entry.head.apiversion());
        entry.fields = entry.fields.difference(difference.changed()).difference(difference.removed);
    }
    return {};
}

base::Result<Applied> Application::run() {
    Budget& budget = request_.budget;
    if (!budget.draw_value(request_.config) || !draw_field_set(request_.config, type_, &budget))
        return budget.error();
    TRY_VOID(check_config());
    if (request_.left_out != nullptr) request_.config.get_object().erase(request_.left_out);
    own_what_was_there();
    auto merged = merge(request_.live, request_.config, type_);
    if (!merged) return bad_request("failed to merge config: " + merged.error().message);
    json::value object = std::move(*merged);

    const Managers::Entry last = managers_.find(request_.author, kApply) != nullptr
                                     ? *managers_.find(request_.author, kApply)
                                     : Managers::Entry();
    Managers::Entry& own = managers_.of(request_.author, kApply);
    own.head.set_apiversion(version_);
    own.fields = fields_of(request_.config, type_);
    FieldSet kept = own.fields.difference(never_owned());
    const bool same_fields = kept == last.fields && last.head.apiversion() == version_;
    // Who gives up his last label still says the name: the metadata is not given up with it.
    if (!same_fields && !last.fields.empty()) {
        TRY(object, prune(std::move(object), last));
    }
    own.fields = std::move(kept);

    ObjectChanges changes(request_.live, object, version_, versions_);
    TRY_VOID(settle_conflicts(changes));
    if (request_.author.manager == "kubectl") renew_last_applied(&object, request_.config);
    // The time tells of the last change that this manager made.
    if (!json_equal(object, request_.live))
        if (auto* entry = managers_.find(request_.author, kApply))
            *entry->head.mutable_time() = request_.author.time;
    managers_.drop_empty();
    return Applied{std::move(object), std::move(managers_)};
}

}  // namespace

base::Result<Applied> apply(Request request, Managers managers, const Versions& versions) {
    return Application(std::move(request), std::move(managers), versions).run();
}

}  // namespace api::apply
