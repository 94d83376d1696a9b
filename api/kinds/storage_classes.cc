// Classes of storage, and of what may be changed of a volume.

#include <set>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/core_v1_reference.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/selector.h"
#include "base/ascii.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/warnings.h"
#include "api/kinds/go_json.h"
#include "api/kinds/storage.h"

namespace kinds {

namespace {

using api::storage::StorageClass;
using api::storage::VolumeAttributesClass;

// Names of provisioners may have capitals.
void check_provisioner(std::string_view name, const Place& at) {
    at.needs(base::to_lower(name), api::bad_qualified_name);
}

void check_parameters(const api::Labels& parameters, const Place& at) {
    constexpr std::size_t kMostEntries = 512;
    constexpr std::size_t kMostBytes = 256 << 10;
    std::size_t size = 0;
    if (parameters.size() > kMostEntries) return at.too_long(kMostEntries);
    for (const auto& [key, value] : parameters) {
        if (key.empty()) at.invalid(key, "field can not be empty.");
        size += key.size() + value.size();
    }
    if (size > kMostBytes) at.too_long(kMostBytes);
}

void check_topology(const google::protobuf::RepeatedPtrField<api::core::TopologySelectorTerm>& all,
                    const Place& at) {
    std::set<std::string> terms;
    for (int i = 0; i < all.size(); ++i) {
        const auto& term = all[i].matchlabelexpressions();
        const Place list = at[i] / "matchLabelExpressions";
        std::set<std::string> keys;
        std::set<std::string> said;
        for (int k = 0; k < term.size(); ++k) {
            const Place values = list[k] / "values";
            std::set<std::string> seen;
            if (term[k].values().empty()) values.required();
            for (int n = 0; n < term[k].values_size(); ++n)
                if (!seen.insert(term[k].values(n)).second) values[n].duplicate(term[k].values(n));
            (list[k] / "key").obeys(term[k].key(), api::bad_qualified_name);
            if (!keys.insert(term[k].key()).second) (list[k] / "key").duplicate(term[k].key());
            std::string text = term[k].key();
            for (const auto& value : seen)
                text += '\n' + value;
            said.insert(std::move(text));
        }
        std::string text;
        for (const auto& one : said)
            text += one + '\t';
        if (text.empty() || !terms.insert(text).second) list.duplicate("");
    }
}

void check_class(const StorageClass& one, const Place& at) {
    check_provisioner(one.provisioner(), at / "provisioner");
    check_parameters(one.parameters(), at / "parameters");
    if (!one.reclaimpolicy().empty())
        (at / "reclaimPolicy").is_one_of(one.reclaimpolicy(), {"Delete", "Retain"});
    (at / "volumeBindingMode")
        .is_one_of(one.volumebindingmode(), {"Immediate", "WaitForFirstConsumer"});
    check_topology(one.allowedtopologies(), at / "allowedTopologies");
}

// Volumes remember their class, not what it said.
void check_class_update(const StorageClass& now, const StorageClass& old, const Place& at) {
    const auto stands = [&](const std::string& a, const std::string& b, const char* field) {
        if (a != b) (at / field).changed();
    };
    stands(api::labels_text(now.parameters()), api::labels_text(old.parameters()), "parameters");
    stands(now.provisioner(), old.provisioner(), "provisioner");
    stands(now.reclaimpolicy(), old.reclaimpolicy(), "reclaimPolicy");
    stands(now.volumebindingmode(), old.volumebindingmode(), "volumeBindingMode");
}

void check_attributes(const VolumeAttributesClass& one, const Place& at) {
    check_provisioner(one.drivername(), at / "driverName");
    if (one.parameters().empty())
        (at / "parameters").required("must contain at least one key/value pair");
    check_parameters(one.parameters(), at / "parameters");
}

void check_attributes_update(const VolumeAttributesClass& now, const VolumeAttributesClass& old,
                             const Place& at) {
    if (now.drivername() != old.drivername())
        (at / "driverName").forbidden("updates to driverName are forbidden.");
    if (api::labels_text(now.parameters()) != api::labels_text(old.parameters()))
        (at / "parameters").forbidden("updates to parameters are forbidden.");
}

Warnings storage_class_warnings(const StorageClass& one, const StorageClass* /*old*/) {
    Warnings out;
    Notes notes(&out);
    const Place at("allowedTopologies", nullptr);
    for (int i = 0; i < one.allowedtopologies_size(); ++i) {
        const auto& all = one.allowedtopologies(i).matchlabelexpressions();
        for (int k = 0; k < all.size(); ++k)
            if (const auto text = old_label(all[k].key()); !text.empty())
                notes.add((at[i] / "matchLabelExpressions")[k] / "key", "{}", text);
    }
    return out;
}

Cells storage_class_cells(const api::storage::StorageClass& s, const CellContext& c) {
    std::string name = s.metadata().name();
    if (api::annotation(s, "storageclass.kubernetes.io/is-default-class") == "true")
        name += " (default)";
    return {name,
            s.provisioner(),
            s.reclaimpolicy(),
            s.volumebindingmode(),
            s.allowvolumeexpansion(),
            age_of(s, c)};
}

Cells attributes_class_cells(const api::storage::VolumeAttributesClass& object,
                             const CellContext& c) {
    return {object.metadata().name(), object.drivername(), age_of(object, c)};
}

}  // namespace

BuiltIn storage_class_rules() {
    return {
        .facts = {.returns_deleted = true},
        .check = typed<check_class>,
        .check_update = typed<check_class_update>,
        .warnings = typed<storage_class_warnings>,
        .defaults = {.constants = {{"storage.v1.StorageClass", "reclaimPolicy", "Delete"},
                                   {"storage.v1.StorageClass", "volumeBindingMode", "Immediate"}}},
        .cells = typed<storage_class_cells>};
}

BuiltIn volume_attributes_class_rules() {
    return {.facts = {.returns_deleted = true},
            .check = typed<check_attributes>,
            .check_update = typed<check_attributes_update>,
            .cells = typed<attributes_class_cells>};
}

}  // namespace kinds
