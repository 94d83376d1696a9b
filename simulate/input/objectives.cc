#include "simulate/input/objectives.h"

#include <fmt/format.h>
#include <fnmatch.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/codec/json.h"

namespace simulate {
namespace {

bool matches_glob(const std::string& pattern, const std::string& id) {
    return ::fnmatch(pattern.c_str(), id.c_str(), 0) == 0;
}

std::string namespace_glob(const std::string& name) {
    return "* " + name + "/*";
}

// An annotation's number or Boolean is a string.
std::string scalar_text(const Field& field) {
    return field.value().is_string() ? field.text() : api::json_text(field.value());
}

void read_objective(const Field& fields, const std::string& prefix, Objective* out) {
    if (const Field floor = fields[prefix + "minAvailable"]) {
        const std::string text = scalar_text(floor);
        if (RE2::FullMatch(text, R"([1-9]\d{0,5}|([1-9]\d?|100)%)"))
            out->min_available = {std::stoi(text), text.ends_with('%')};
        else
            floor.fail("must be a positive number of pods, or a percentage up to 100%");
    }
    if (const Field time = fields[prefix + "maxDowntime"]) out->max_downtime = time.duration();
    if (const Field ignore = fields[prefix + "ignore"]) {
        out->is_ignored = scalar_text(ignore) == "true";
        if (!out->is_ignored && scalar_text(ignore) != "false")
            ignore.fail("must be true or false");
    }
}

}  // namespace

void Objectives::add(const Field& item) {
    item.allow({"match", "minAvailable", "maxDowntime", "ignore"});
    rules.push_back({item.required("match").text(), item});
    if (item.map().size() < 2) item.fail("needs minAvailable, maxDowntime or ignore");
    Objective validated;
    read_objective(item, "", &validated);
}

base::Result<Objective> Objectives::of(const std::string& id, const api::Message* object) const {
    const std::string prefix = "objective.coxswain.io/";
    Objective out;
    if (object != nullptr) {
        json::object stated;
        for (const auto& [key, value] : api::meta_of(*object).annotations())
            if (key.starts_with(prefix)) stated[key] = value;
        const Field fields = Field::of(std::move(stated), id);
        fields.allow({prefix + "minAvailable", prefix + "maxDowntime", prefix + "ignore"});
        read_objective(fields, prefix, &out);
        TRY_VOID(fields.status());
    }
    for (const Rule& rule : rules)
        if (matches_glob(rule.pattern, id)) read_objective(rule.fields, "", &out);
    return out;
}

bool Objectives::covers(const std::string& id) const {
    const auto has_it = [&](const auto& name) { return matches_glob(namespace_glob(name), id); };
    return namespaces.empty() || id.find('/') == id.npos || std::ranges::any_of(namespaces, has_it);
}

base::Status Objectives::validate(const std::vector<std::string>& ids) const {
    const auto is_unused = [&](const std::string& pattern) {
        return std::ranges::none_of(ids, std::bind_front(matches_glob, pattern));
    };
    for (const Rule& rule : rules)
        if (is_unused(rule.pattern))
            return base::invalid_argument(
                fmt::format("{}: no workload or Service matches {:?}; use KIND NAMESPACE/NAME",
                            rule.fields.origin(), rule.pattern));
    for (const std::string& name : namespaces)
        if (is_unused(namespace_glob(name)))
            return base::invalid_argument(
                fmt::format("--namespace {}: the input has no workload there", name));
    return {};
}

}  // namespace simulate
