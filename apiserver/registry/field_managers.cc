#include "apiserver/registry/field_managers.h"

#include <boost/json/object.hpp>
#include <cmath>
#include <map>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/codec/raw_json.h"
#include "api/codec/reader.h"
#include "api/status.h"
#include "api/util.h"
#include "api/kinds/empty_lists.h"
#include "api/kinds/kind_rules.h"
#include "api/kinds/status_metadata.h"
#include "api/schema/apply/apply.h"
#include "api/schema/apply/element.h"
#include "api/schema/apply/fields_text.h"
#include "api/schema/apply/message_types.h"
#include "api/schema/conversion/conversion.h"
#include "api/schema/custom_resource.h"
#include "api/schema/structural/numbers.h"

namespace apiserver {

namespace apply = api::apply;

namespace {

// Subresources that say something of an object without owning it.
bool leaves_managers(std::string_view subresource) {
    return subresource == "binding";
}

// What a write of this part of an object cannot change: it is nobody's by it.
const char* not_written(const api::ResourceInfo& resource, std::string_view subresource,
                        bool creates) {
    if (subresource == "status") return "spec";
    const bool apart = subresource.empty() && resource.subresource("status") != nullptr;
    const auto& facts = kinds::rules_of(resource).facts();
    const bool kept = creates ? facts.keep_status_on_create : facts.keep_status_on_update;
    return apart && !kept ? "status" : nullptr;
}

void cut_unwritten(const api::ResourceInfo& resource, std::string_view subresource,
                   apply::FieldSet* fields) {
    if (fields->empty()) return;
    if (const char* name = not_written(resource, subresource, false)) fields->cut({.text = name});
    if (subresource != "status") return;
    const apply::PathElement metadata{.text = "metadata"};
    apply::FieldSet rest = fields->below(metadata);
    if (rest.empty()) return;
    for (const std::string_view name : kinds::kept_by_status(resource))
        rest.cut({.text = std::string(name)});
    fields->cut(metadata);
    fields->add(metadata, false, std::move(rest));
}

api::TypeMeta type_meta(const api::ResourceInfo& resource) {
    return {resource.api_version(), std::string(resource.kind)};
}

// The resource whose objects are the same things in that version; null when there is none.
const api::ResourceInfo* in_version(const api::ResourceInfo& resource,
                                    const std::string& api_version) {
    return kinds::rules_of(resource).in_version(resource, api_version);
}

apply::Author author_of(const api::ResourceInfo& asked, std::string manager,
                        std::string_view subresource) {
    return {manager.empty() ? "unknown" : std::move(manager), asked.api_version(),
            std::string(subresource), api::to_time(api::wall_now())};
}

// The differences of two messages, in the versions that managers ask for.
class MessageChanges final : public apply::Changes {
  public:
    MessageChanges(const api::ResourceInfo& asked, std::string_view subresource,
                   const api::Message& before, const api::Message& after)
        : asked_(asked), subresource_(subresource), before_(before), after_(after) {}

    const apply::Difference* in(const std::string& api_version) override {
        if (const auto it = known_.find(api_version); it != known_.end()) return &it->second;
        const auto* resource = in_version(asked_, api_version);
        if (resource == nullptr) return nullptr;
        auto found = kinds::rules_of(*resource).compare(*resource, before_, after_);
        for (auto* fields : {&found.added, &found.modified, &found.removed})
            cut_unwritten(asked_, subresource_, fields);
        return &known_.emplace(api_version, std::move(found)).first->second;
    }

  private:
    const api::ResourceInfo& asked_;
    std::string_view subresource_;
    const api::Message& before_;
    const api::Message& after_;
    std::map<std::string, apply::Difference> known_;
};

// The versions of a resource, for objects as JSON.
class JsonVersions final : public apply::Versions {
  public:
    explicit JsonVersions(const api::ResourceInfo& resource) : resource_(resource) {}

    const apply::Type* type(const std::string& api_version) const override {
        const auto* found = in_version(resource_, api_version);
        return found == nullptr ? nullptr : &kinds::rules_of(*found).type(*found);
    }
    base::Result<boost::json::value> convert(const boost::json::value& object,
                                             const std::string& from,
                                             const std::string& to) const override {
        const auto* source = in_version(resource_, from);
        const auto* target = in_version(resource_, to);
        if (source == nullptr || target == nullptr)
            return api::bad_request("unknown version " + (source == nullptr ? from : to));
        const std::unique_ptr<api::Message> message(source->prototype().New());
        TRY_VOID(api::from_value(object, message.get()));
        return api::to_value(*api::convert(*message, *target), type_meta(*target));
    }

  private:
    const api::ResourceInfo& resource_;
};

bool same_entry(const api::meta::ManagedFieldsEntry& a, const api::meta::ManagedFieldsEntry& b,
                bool with_time) {
    return a.manager() == b.manager() && a.operation() == b.operation() &&
           a.apiversion() == b.apiversion() && a.subresource() == b.subresource() &&
           a.fieldstype() == b.fieldstype() && a.fieldsv1().raw() == b.fieldsv1().raw() &&
           (!with_time || a.time().seconds() == b.time().seconds());
}

// To the last bit that is stored of them.
bool is_identical(const ManagedFields& a, const ManagedFields& b) {
    return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const auto& x, const auto& y) {
        return same_entry(x, y, true) && x.ByteSizeLong() == y.ByteSizeLong();
    });
}

bool same_entries(const ManagedFields& a, const ManagedFields& b, bool with_times) {
    return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                      [&](const auto& x, const auto& y) { return same_entry(x, y, with_times); });
}

boost::json::value json_of(const api::Message& object, const api::ResourceInfo& resource) {
    if (api::meta_of(object).managedfields().empty())
        return api::to_value(object, type_meta(resource));
    const auto bare = api::clone(object);
    api::mutable_meta(bare.get())->clear_managedfields();
    return api::to_value(*bare, type_meta(resource));
}

// Records an update without parsing the entries that it leaves alone. Most updates change only what
// their manager owns already, so that only a time is new. After false, `entries` is unspecified.
bool update_affected(ManagedFields* entries, const apply::Author& by, MessageChanges& changes) {
    const apply::Difference& difference = *changes.in(by.api_version);
    const apply::FieldSet changed = difference.changed();
    api::meta::ManagedFieldsEntry* own = nullptr;
    std::vector<const api::meta::ManagedFieldsEntry*> affected;
    bool owners_change = false;
    for (auto& entry : *entries) {
        if (entry.apiversion() != by.api_version) return false;
        const std::string& fields = entry.fieldsv1().raw();
        const bool mine = entry.operation() == "Update" && entry.manager() == by.manager &&
                          entry.subresource() == by.subresource;
        if (!mine && !apply::may_overlap(fields, changed) &&
            !apply::may_overlap(fields, difference.removed))
            continue;
        owners_change = owners_change || apply::common_members(fields, difference.removed) > 0 ||
                        apply::common_members(fields, changed) != (mine ? changed.size() : 0);
        if (mine) own = &entry;
        affected.push_back(&entry);
    }
    if (!owners_change && changed.empty()) return true;
    if (!owners_change && own != nullptr) {
        *own->mutable_time() = by.time;
    } else {
        // Merging the oldest entries needs all of them.
        if (entries->size() >= apply::Managers::kMaxUpdaters) return false;
        ManagedFields all = std::exchange(*entries, {});
        ManagedFields some;
        for (auto& entry : all)
            (std::ranges::count(affected, &entry) > 0 ? some : *entries).Add(std::move(entry));
        auto managers = apply::Managers::parse(some);
        if (!managers) return false;
        managers->update(changes, by);
        managers->write(&some);
        for (auto& entry : some)
            entries->Add(std::move(entry));
    }
    apply::sort(entries);
    return true;
}

base::Status check_configuration(const api::ResourceInfo& asked, const boost::json::value& value) {
    if (!value.is_object()) return api::bad_request("error decoding patch: expected an object");
    const auto& object = value.get_object();
    const std::string version = api::string_member(object, "apiVersion");
    const std::string kind = api::string_member(object, "kind");
    if (version != asked.api_version() || kind != asked.kind)
        return api::bad_request(std::string("invalid object type: ") +
                                (version.find('/') == version.npos ? "/" : "") + version +
                                ", Kind=" + kind);
    const auto* metadata = object.if_contains("metadata");
    const auto* managed = metadata == nullptr || !metadata->is_object()
                              ? nullptr
                              : metadata->get_object().if_contains("managedFields");
    if (managed != nullptr && !managed->is_null())
        return api::bad_request("metadata.managedFields must be nil");
    return {};
}

// 3.0 is stored as 3: who applies it changes nothing, and is in conflict with nobody.
void make_whole_numbers_integers(boost::json::value* value) {
    if (auto* object = value->if_object())
        for (auto& member : *object)
            make_whole_numbers_integers(&member.value());
    if (auto* array = value->if_array())
        for (auto& element : *array)
            make_whole_numbers_integers(&element);
    if (const auto* number = value->if_double();
        number && std::trunc(*number) == *number && api::structural::is_whole(*number))
        *value = static_cast<std::int64_t>(*number);
}

}  // namespace

std::string manager_of_agent(std::string_view user_agent) {
    constexpr std::size_t kMost = 128;
    std::string out;
    for (const char c : user_agent.substr(0, user_agent.find('/'))) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte >= 0x20 && byte < 0x7f) out.push_back(c);
    }
    out.resize(std::min(out.size(), kMost));
    return out;
}

void own_created(const api::ResourceInfo& asked, const WriteContext& context,
                 api::Message* object) {
    if (context.applied) return;
    ManagedFields* entries = api::mutable_meta(object)->mutable_managedfields();
    entries->Clear();
    const char* other = not_written(asked, "", false);
    const std::string_view left_out = other == nullptr ? "" : other;
    std::string fields = kinds::rules_of(asked).fields_of_new(asked, *object, left_out);
    if (!context.empty_lists.empty()) {
        const auto set = apply::FieldSet::parse(fields);
        const auto more = apply::FieldSet::parse(context.empty_lists);
        if (set && more) fields = set->union_with(*more).to_json();
    }
    // As upstream, an object is not tracked if a list element has none of its keys.
    if (fields == "{}" || fields.find(R"("k:{}":)") != fields.npos) return;
    const apply::Author author = author_of(asked, context.manager, "");
    auto* own = entries->Add();
    own->set_manager(author.manager);
    own->set_operation("Update");
    own->set_apiversion(author.api_version);
    *own->mutable_time() = author.time;
    own->set_fieldstype("FieldsV1");
    own->mutable_fieldsv1()->set_raw(std::move(fields));
}

void own_changed(const api::ResourceInfo& asked, const WriteContext& context,
                 std::string_view subresource, const api::Message& old, ManagedFields sent,
                 api::Message* object) {
    const ManagedFields& had = api::meta_of(old).managedfields();
    ManagedFields* entries = api::mutable_meta(object)->mutable_managedfields();
    entries->Clear();
    if (context.applied) {
        *entries = std::move(sent);
        return;
    }
    if (leaves_managers(subresource)) {
        *entries = had;
        return;
    }
    if (subresource.empty() && apply::is_reset(sent)) return;
    const bool edited = subresource.empty() && !sent.empty() && !same_entries(sent, had, true);
    if (!edited && had.empty()) return;  // nobody is told of until somebody applies something
    MessageChanges changes(asked, subresource, old, *object);
    const apply::Author author = author_of(asked, context.manager, subresource);
    // A Scale has the managers of the replicas, and is not tracked while there are none.
    if (subresource == "scale" && std::ranges::none_of(had, [&](const auto& entry) {
            const apply::Difference* in = changes.in(entry.apiversion());
            return in != nullptr &&
                   apply::common_members(entry.fieldsv1().raw(), in->changed()) > 0;
        })) {
        *entries = had;
        return;
    }
    if (!edited) {
        if (is_identical(sent, had))
            *entries = std::move(sent);
        else
            *entries = had;
        if (update_affected(entries, author, changes)) return;
    }
    auto managers = apply::Managers::parse(edited ? sent : had);
    if (!managers || managers->entries().empty()) managers = apply::Managers::parse(had);
    entries->Clear();
    if (!managers || managers->entries().empty()) return;
    managers->update(changes, author);
    managers->write(entries);
}

base::Result<std::unique_ptr<api::Message>> apply_configuration(
    const api::ResourceInfo& asked, std::string_view subresource, const api::Message* live,
    const Configuration& configuration) {
    TRY_VOID(check_configuration(asked, configuration.value));
    apply::Request request;
    request.config = configuration.value;
    make_whole_numbers_integers(&request.config);
    request.left_out = not_written(asked, subresource, live == nullptr);
    if (auto* metadata = request.config.get_object().if_contains("metadata");
        subresource == "status" && metadata != nullptr && metadata->is_object())
        for (const std::string_view name : kinds::kept_by_status(asked))
            metadata->get_object().erase(name);
    request.empty = json_of(asked.prototype(), asked);
    if (live != nullptr) request.live = json_of(*live, asked);
    request.author = author_of(asked, configuration.manager, subresource);
    request.force = configuration.force;
    request.budget = configuration.budget;
    apply::Managers managers;
    if (live != nullptr) {
        auto read = apply::Managers::parse(api::meta_of(*live).managedfields());
        if (!read)
            return base::internal_error("failed to decode managed fields: " + read.error().message);
        managers = std::move(*read);
    }
    TRY(apply::Applied applied,
        apply::apply(std::move(request), std::move(managers), JsonVersions(asked)));
    std::unique_ptr<api::Message> out(asked.prototype().New());
    api::Budget budget = configuration.budget;
    const auto decoded =
        api::from_json(api::canonical_json(applied.object), out.get(), nullptr, nullptr, &budget);
    if (!decoded)
        return budget.exceeded() ? budget.error() : api::bad_request(decoded.error().message);
    TRY_VOID(
        kinds::resolve_empty_lists(applied.object, live ? *live : asked.prototype(), out.get()));
    // What this write cannot change gives no ownership: neither the status that a Node is created
    // with, nor that which was there before the first apply.
    if (live == nullptr || api::meta_of(*live).managedfields().empty()) {
        for (auto& entry : applied.managers.entries())
            cut_unwritten(asked, entry.head.subresource(), &entry.fields);
        applied.managers.drop_empty();
    }
    applied.managers.write(api::mutable_meta(out.get())->mutable_managedfields());
    return out;
}

void drop_scale_times(api::Message* object) {
    ManagedFields* entries = api::mutable_meta(object)->mutable_managedfields();
    for (auto& entry : *entries)
        if (entry.subresource() == "scale") entry.clear_time();
    apply::sort(entries);
}

bool take_times(const api::Message& old, api::Message* object) {
    const ManagedFields& had = api::meta_of(old).managedfields();
    ManagedFields* now = api::mutable_meta(object)->mutable_managedfields();
    if (!same_entries(had, *now, false) || same_entries(had, *now, true)) return false;
    *now = had;
    return true;
}

}  // namespace apiserver
