#include "api/kinds/meta.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <set>

#include "api/codec/json.h"
#include "api/field_errors.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using Meta = api::meta::ObjectMeta;

// What is generated is longer: a dash at the end is none then.
void check_generated_name(const std::string& name, Place::Rule bad_name, const Place& at) {
    if (name.empty()) return;
    const bool goes_on = name.size() > 1 && name.ends_with('-');
    auto wrong = bad_name(goes_on ? name.substr(0, name.size() - 2) + "a" : name);
    if (!wrong.empty()) at.invalid(name, std::move(wrong));
}

std::string bad_api_version(std::string_view text) {
    const auto slash = text.find('/');
    const bool right =
        slash == text.npos || (slash + 1 < text.size() && text.find('/', slash + 1) == text.npos);
    return right ? "" : "must be <group>/<version> or <version>";
}

void check_owners(const Meta& m, const Place& at) {
    constexpr const char* kEmpty = "must not be empty";
    const api::meta::OwnerReference* first = nullptr;
    std::string all;
    for (int i = 0; i < m.ownerreferences_size() && api::has_room(at.errors()); ++i) {
        const auto& owner = m.ownerreferences(i);
        const Place one = at[i];
        const auto needs = [&](const std::string& text, const char* field) {
            if (text.empty()) (one / field).required(kEmpty);
        };
        needs(owner.apiversion(), "apiVersion");
        (one / "apiVersion").obeys(owner.apiversion(), bad_api_version);
        needs(owner.kind(), "kind");
        needs(owner.name(), "name");
        needs(owner.uid(), "uid");
        if (owner.apiversion() == "v1" && owner.kind() == "Event")
            one.invalid_json(api::to_json(owner),
                             "/v1, Kind=Event is disallowed from being an owner");
        if (!owner.controller()) continue;
        if (first == nullptr) {
            first = &owner;
            continue;
        }
        if (all.empty()) all = api::json_text(api::to_value(m).at("ownerReferences"));
        at.invalid_json(all,
                        fmt::format("Only one reference can have Controller set to true. Found "
                                    "\"true\" in references for {}/{} and {}/{}",
                                    first->kind(), first->name(), owner.kind(), owner.name()));
    }
}

// One of the API's own, or it says whose it is.
std::string bad_finalizer(std::string_view name) {
    const bool is_own = name == "kubernetes" || name == "orphan" || name == "foregroundDeletion";
    if (is_own || name.find('/') != name.npos) return {};
    return "name is neither a standard finalizer name nor is it fully qualified";
}

void check_finalizers(const Meta& m, const Place& at) {
    const auto& all = m.finalizers();
    for (const auto& name : all)
        at.obeys(name, api::bad_qualified_name);
    const auto has = [&](std::string_view name) {
        return std::find(all.begin(), all.end(), name) != all.end();
    };
    if (has("orphan") && has("foregroundDeletion"))
        at.invalid_json(api::json_text(boost::json::array(all.begin(), all.end())),
                        "finalizer orphan and foregroundDeletion cannot be both set");
}

std::string bad_manager(std::string_view name) {
    for (std::size_t i = 0; i < name.size(); ++i)
        if (const auto c = static_cast<unsigned char>(name[i]); c < ' ' || c == 0x7f)
            return fmt::format("invalid character U+{:04X} (at position {})", unsigned{c}, i);
    return {};
}

void check_managers(const Meta& m, const Place& at) {
    constexpr std::size_t kLongestManager = 128, kLongestSubresource = 256;
    for (int i = 0; i < m.managedfields_size(); ++i) {
        const auto& entry = m.managedfields(i);
        const Place one = at[i];
        if (entry.operation().empty())
            (one / "operation").required("must not be empty");
        else
            (one / "operation").is_one_of(entry.operation(), {"Apply", "Update"});
        if (!entry.fieldstype().empty() && entry.fieldstype() != "FieldsV1")
            (one / "fieldsType").invalid(entry.fieldstype(), "must be `FieldsV1`");
        if (entry.manager().size() > kLongestManager) (one / "manager").too_long(kLongestManager);
        (one / "manager").obeys(entry.manager(), bad_manager);
        if (entry.subresource().size() > kLongestSubresource)
            (one / "subresource").too_long(kLongestSubresource);
    }
}

}  // namespace

void check_meta(const KindRules& rules, const Meta& m, const Place& at, const Meta* old) {
    if (old == nullptr || m.generatename() != old->generatename())
        check_generated_name(m.generatename(), rules.facts().bad_name, at / "generateName");
    if (m.name().empty())
        (at / "name").required("name or generateName is required");
    else if (old == nullptr || m.name() != old->name())
        (at / "name").obeys(m.name(), rules.facts().bad_name);
    if (!m.namespace_().empty()) (at / "namespace").obeys(m.namespace_(), api::bad_dns1123_label);
    (at / "generation").is_not_negative(m.generation());
    check_labels(m.labels(), at / "labels");
    check_annotation_keys(m.annotations(), at / "annotations");
    check_owners(m, at / "ownerReferences");
    check_finalizers(m, at / "finalizers");
    check_managers(m, at / "managedFields");
    for (int i = 0; i < m.finalizers_size() && !rules.facts().plain_finalizers; ++i)
        (at / "finalizers")[i].obeys(m.finalizers(i), bad_finalizer);
}

void check_meta_update(const Meta& m, const Meta& old, const Place& at) {
    if (m.generatename() != old.generatename())
        for (const char c : {'/', '%'})
            if (m.generatename().find(c) != std::string::npos)
                (at / "generateName")
                    .invalid(m.generatename(), fmt::format("may not contain '{}'", c));
    // New finalizers on an object that is being deleted would hold it back for ever.
    if (!old.has_deletiontimestamp()) return;
    std::set<std::string_view> added(m.finalizers().begin(), m.finalizers().end());
    for (const auto& known : old.finalizers())
        added.erase(known);
    if (!added.empty())
        (at / "finalizers")
            .forbidden(fmt::format("no new finalizers can be added if the object is being deleted, "
                                   "found new finalizers []string{{\"{}\"}}",
                                   fmt::join(added, "\", \"")));
}

}  // namespace kinds
