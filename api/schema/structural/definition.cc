#include "api/schema/structural/definition.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/ungated.h"
#include "base/ascii.h"
#include "api/schema/cel/formats.h"
#include "api/schema/structural/definition_checks.h"

namespace api::structural {
namespace {

// In the order of the schema.
std::vector<std::string> unchecked_formats(const Definition& definition) {
    std::vector<std::string> out;
    for (const auto& version : definition.spec().versions())
        any_schema(version.schema().openapiv3schema(), [&](const Props& s) {
            if (s.type() != "string" && !has_change("CRDNumericFormats")) return false;
            if (!s.format().empty() && !is_checked_format(s.type(), s.format()))
                out.push_back(fmt::format("unrecognized format \"{}\"", s.format()));
            return false;
        });
    return out;
}

std::set<std::string> sets_of_compounds(const Definition& definition) {
    std::set<std::string> out;
    if (!has_change("CRDSetWarning")) return out;
    for (const auto& version : definition.spec().versions())
        any_schema(version.schema().openapiv3schema(), [&](const Props& s) {
            const std::string& type = s.items().schema().type();
            if (s.xkuberneteslisttype() == "set" && (type == "object" || type == "array"))
                out.insert(
                    fmt::format("x-kubernetes-list-type: set for items of type \"{}\" is not "
                                "supported by server-side apply or CEL validation rules",
                                type));
            return false;
        });
    return out;
}

}  // namespace

void set_defaults(Definition* definition) {
    auto* spec = definition->mutable_spec();
    auto* names = spec->mutable_names();
    if (names->singular().empty() && !names->kind().empty())
        names->set_singular(base::to_lower(names->kind()));
    if (names->listkind().empty() && !names->kind().empty())
        names->set_listkind(names->kind() + "List");
    if (!spec->has_conversion()) spec->mutable_conversion()->set_strategy("None");
    if (!spec->conversion().webhook().clientconfig().has_service()) return;
    auto* service =
        spec->mutable_conversion()->mutable_webhook()->mutable_clientconfig()->mutable_service();
    if (!service->has_port()) service->set_port(443);
}

void record_stored_version(Definition* definition) {
    auto* stored = definition->mutable_status()->mutable_storedversions();
    for (const auto& version : definition->spec().versions()) {
        if (!version.storage()) continue;
        if (std::find(stored->begin(), stored->end(), version.name()) == stored->end())
            *stored->Add() = version.name();
        return;
    }
}

std::vector<std::string> warnings(const Definition& definition, const Definition* old) {
    std::set<std::string> known;
    if (old != nullptr) {
        known = sets_of_compounds(*old);
        for (auto& text : unchecked_formats(*old))
            known.insert(std::move(text));
    }
    std::vector<std::string> out;
    for (const auto& text : unchecked_formats(definition))
        if (!known.contains(text)) out.push_back(text);
    for (const auto& text : sets_of_compounds(definition))
        if (!known.contains(text)) out.push_back(text);
    return out;
}

Approval approval_of(const Definition& definition) {
    const std::string& group = definition.spec().group();
    const auto is_in = [&](const std::string& domain) {
        return group == domain || group.ends_with("." + domain);
    };
    if (!is_in("k8s.io") && !is_in("kubernetes.io")) return {};
    const auto& annotations = definition.metadata().annotations();
    const auto it = annotations.find(kApproved);
    const std::string text = it == annotations.end() ? "" : it->second;
    if (text.starts_with("unapproved"))
        return {"UnapprovedAnnotation", fmt::format("not approved: \"{}\"", text)};
    if (text.find("://") != text.npos && has_format("uri", text))
        return {"ApprovedAnnotation", "approved in " + text};
    const std::string what =
        fmt::format("protected groups must have approval annotation \"{}\"", kApproved);
    const std::string where = ", see https://github.com/kubernetes/enhancements/pull/1111";
    if (text.empty()) return {"MissingAnnotation", what + where};
    return {"InvalidAnnotation",
            what + " with either a URL or a reason starting with \"unapproved\"" + where};
}

}  // namespace api::structural
