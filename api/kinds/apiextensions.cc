// The group apiextensions: CustomResourceDefinitions. The objects that they describe: custom.h.

#include "api/kinds/apiextensions.h"

#include "api/conditions.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "base/clock.h"
#include "api/kinds/cells.h"
#include "api/kinds/groups.h"
#include "api/kinds/ratchet.h"
#include "api/schema/structural/definition.h"
#include "api/schema/structural/definition_checks.h"

namespace kinds {

namespace {

using Definition = api::structural::Definition;

void prepare_end(Definition* definition) {
    auto* finalizers = definition->mutable_metadata()->mutable_finalizers();
    if (!api::has_finalizer(*definition, kCustomResourceCleanup))
        *finalizers->Add() = kCustomResourceCleanup;
    api::set_condition(definition->mutable_status()->mutable_conditions(), "Terminating", "True",
                       "InstanceDeletionPending",
                       "CustomResourceDefinition marked for deletion; CustomResource deletion will "
                       "begin soon",
                       base::system_now());
}

// Schemas alone may be nested without end; what protobuf does not read back must not be stored.
bool is_readable(const Definition& definition) {
    return Definition().ParseFromString(definition.SerializeAsString());
}

void check_definition(const Definition& definition, const Place& at) {
    if (!is_readable(definition))
        (at / "spec" / "versions").forbidden("schemas must not be nested so deeply");
}

void check_new_definition(const Definition& definition, const Place& at) {
    if (is_readable(definition)) api::structural::validate(definition, nullptr, at.errors());
}

// Only a CRD from v1beta1 that uses neither pruning nor extensions may be non-structural.
bool needs_structure(const Definition& definition) {
    const auto has_extension = [](const auto& s) {
        return s.xkubernetesvalidations_size() > 0 || s.has_xkuberneteslisttype() ||
               s.xkuberneteslistmapkeys_size() > 0 || s.has_xkubernetespreserveunknownfields() ||
               s.xkubernetesembeddedresource() || s.xkubernetesintorstring();
    };
    return !definition.spec().preserveunknownfields() ||
           std::ranges::any_of(definition.spec().versions(), [&](const auto& one) {
               return api::structural::any_schema(one.schema().openapiv3schema(), has_extension);
           });
}

void check_definition_update(const Definition& now, const Definition& old, const Place& at) {
    if (!is_readable(now)) return;
    FieldErrors found;
    api::structural::validate(now, &old, &found);
    if (found.empty()) return;
    FieldErrors before;
    if (needs_structure(old) || !needs_structure(now))
        api::structural::validate(old, nullptr, &before);
    note_new(std::move(found), before, at.errors());
}

void check_definition_status(const Definition& now, const Definition& /*old*/, const Place& at) {
    api::structural::validate_status(now, at.errors());
}

Warnings definition_warnings(const Definition& now, const Definition* old) {
    return api::structural::warnings(now, old);
}

Cells definition_cells(const Definition& d, const CellContext&) {
    std::vector<std::string> versions;
    for (const auto& v : d.spec().versions())
        if (v.served()) versions.push_back(v.name() + (v.storage() ? "(storage)" : ""));
    Cells out{d.metadata().name(), d.spec().scope(), joined(versions)};
    out.push_back(api::to_value(d.metadata().creationtimestamp()));
    for (const auto& text :
         {d.spec().group(), d.spec().names().kind(), joined(d.spec().names().shortnames())})
        out.push_back(boost::json::string(text));
    out.push_back(condition_status(d.status().conditions(), "Established") == "True");
    return out;
}

void complete_definition(Definition* d) {
    api::structural::set_defaults(d);
    api::structural::record_stored_version(d);
}

}  // namespace

Rows apiextensions_kinds() {
    return {
        {"customresourcedefinitions",
         {.facts = {.generation = true,
                    .unconditional_update = false,
                    .ignores_propagation_policy = true,
                    .plain_finalizers = true,
                    .expands_freely = true},
          .prepare_delete = typed<prepare_end>,
          .check = typed<check_definition>,
          .check_new = typed<check_new_definition>,
          .check_update = typed<check_definition_update>,
          .check_status = typed<check_definition_status>,
          .warnings = typed<definition_warnings>,
          .defaults =
              {.constants =
                   {{"k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.v1.ServiceReference",
                     "port", "443"}},
               .completions = {{"k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.v1."
                                "CustomResourceDefinition",
                                typed<complete_definition>}}},
          .cells = typed<definition_cells>}}};
}

}  // namespace kinds
