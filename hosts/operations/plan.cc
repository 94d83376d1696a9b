#include "hosts/operations/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>
#include <set>

#include "base/bytes.h"
#include "base/sha256.h"
#include "hosts/settings/config_reader.h"
#include "hosts/settings/hazards.h"
#include "hosts/system/aliases.h"
#include "hosts/system/text.h"

namespace tools {

namespace {

constexpr const char* kEncryptionKey = "encryption-provider-config";

base::Result<NodePlan> plan_node(const PlanInput& in, const RolloutRecord& record,
                                 const NodeInput& node) {
    const auto& [report, files] = node;
    const NodePaths paths{files.directory, files.state, in.is_adopted};
    NodePlan out{.before = files.config,
                 .committed = resolve_spec(in.stored.spec, paths),
                 .specified = resolve_spec(record.to, paths),
                 .overrides = files.overrides};
    std::vector<Spec> bases = files.bases;
    // What an interrupted rollout has left on trial is not an override.
    TRY(out.undone, converged(files.confirmed, bases, out.committed));
    TRY(const Spec own, parse_spec(files.confirmed, "config.yaml"));
    TRY(const Config wanted, config_of(record.to));
    const bool encrypts_with_spec_file = wanted.api.encryption.file.starts_with(kSpecFiles);
    Spec reset = out.specified;
    for (const auto& key : differing_keys(own, out.specified))
        if (record.resets_overrides && !may_differ(key) &&
            (key != kEncryptionKey || encrypts_with_spec_file))
            copy_setting(own, key, &reset);
    bases.push_back(reset);
    TRY(out.after, converged(files.confirmed, bases, out.specified));

    if (std::ranges::count(report.edited, kEncryptionKey) > 0)
        return base::invalid_argument(
            fmt::format("{} was edited in config.yaml; run coxctl restart there", kEncryptionKey));
    TRY(const Spec before, parse_spec(out.before, "config.yaml"));
    TRY(const Spec after, parse_spec(out.after, "config.yaml"));
    out.changes_encryption =
        !agree_on(after, own, kEncryptionKey) || !agree_on(after, before, kEncryptionKey);
    // The node then rewrites its config.yaml by itself, after the commit.
    const bool reloads = files.reloads_manifests && !record.resets_overrides &&
                         out.undone == out.before &&
                         differ_only_in_manifests(in.stored.spec, record.to);
    out.needs_restart = record.restarts_all || (out.after != out.before && !reloads) ||
                        !report.edited.empty() || report.trial.active;
    return out;
}

base::Status plan_release(const PlanInput& in, Spec* to) {
    const Spec& from = in.stored.spec;
    TRY(const api::Release current, release_of(from));
    // A file without the key must not take the cluster to the default version.
    if (!to->contains(kReleaseKey)) copy_setting(from, kReleaseKey, to);
    TRY(const api::Release specified, release_of(*to));
    if (specified != current && specified != in.release)
        return base::invalid_argument(
            fmt::format("{} must stay {}; only coxctl upgrade --kubernetes changes it", kReleaseKey,
                        current.text()));
    const api::Release wanted = in.release.value_or(current), next{current.minor + 1};
    if (wanted < current || wanted > next)
        return base::invalid_argument(
            fmt::format("--kubernetes: the cluster is at {}, {}", current.text(),
                        wanted < current ? "and its version cannot be lowered"
                                         : "so upgrade it to " + next.text() + " first"));
    if (wanted == next) (*to)[kReleaseKey] = {next.text()};
    return {};
}

// No override takes a node to another Kubernetes version.
base::Status check_node_releases(const PlanInput& in, RolloutPlan* plan) {
    TRY(const api::Release wanted, release_of(plan->record.to));
    for (const auto& [name, one] : plan->nodes) {
        TRY(const auto running, api::parse_release(in.nodes.at(name).report.setting(kReleaseKey)));
        if (running > wanted)
            plan->hazards.push_back(fmt::format(
                "{0} already runs Kubernetes {1}, and {2} may ignore objects that it has stored. "
                "Finish with coxctl upgrade --kubernetes {1}.",
                name, running.text(), wanted.text()));
        TRY(const Spec after, parse_spec(one.after, name));
        TRY(const api::Release next, release_of(after));
        if (next != wanted)
            return base::invalid_argument(
                fmt::format("{} has Kubernetes {} in its config.yaml; run coxctl config apply "
                            "--reset-overrides",
                            name, next.text()));
    }
    return {};
}

// Each node compares only its own two files, so the new one must be the same on all.
base::Status check_encryption_plan(const RolloutPlan& plan) {
    if (std::ranges::none_of(plan.nodes, [](auto& n) { return n.second.changes_encryption; }) &&
        agree_on(plan.from, plan.record.to, kEncryptionKey))
        return {};
    TRY(const Config wanted, config_of(plan.record.to));
    if (const std::string& file = wanted.api.encryption.file;
        !file.empty() && !file.starts_with(kSpecFiles))
        return base::invalid_argument(fmt::format(
            "{} cannot be rolled out unless it names a file in $FILES", kEncryptionKey));
    for (const auto& [name, one] : plan.nodes) {
        TRY(const Spec after, parse_spec(one.after, name));
        if (!agree_on(after, one.specified, kEncryptionKey))
            return base::invalid_argument(
                fmt::format("{} overrides {}; use a file in $FILES, with --reset-overrides", name,
                            kEncryptionKey));
    }
    return {};
}

// A file replaces the whole specification, so its author must have seen what that holds.
void add_overwrite_hazard(const PlanInput& in, RolloutPlan* plan) {
    const StoredSpec& stored = in.stored;
    const Spec& to = plan->record.to;
    if (to == plan->from) return;
    // The source names the base too, so this is the last file after one more edit.
    if (in.base_version != 0 && in.wanted.source == stored.source) return;
    if (in.base_version != 0 && in.base_version != stored.version)
        return plan->hazards.push_back(fmt::format(
            "The file is based on version {} of the specification, and would overwrite version {} "
            "from {:?}. Repeat your edit on the output of coxctl config get.",
            in.base_version, stored.version, stored.source));
    if (in.base_digest == spec_digest(stored.spec)) return;
    std::vector<std::string> removed;
    for (const auto& [key, values] : plan->from)
        if (!to.contains(key) && !key.starts_with(kSpecFiles)) removed.push_back(key);
    if (!removed.empty() && (stored.rollout.id.empty() || stored.rollout.to != to))
        plan->hazards.push_back(fmt::format(
            "The file would remove {}. Make your edit on the output of coxctl config get, and keep "
            "its first line.",
            fmt::join(removed, ", ")));
}

// For each new value that no node would run with.
base::Status add_override_hazards(RolloutPlan* plan) {
    for (const std::string& key : differing_keys(plan->from, plan->record.to)) {
        bool is_hidden = plan->record.to.contains(key) && plan->absent.empty();
        for (const auto& [name, one] : plan->nodes) {
            TRY(Spec effective, parse_spec(one.after, name));
            if (one.overrides.contains(key)) copy_setting(one.overrides, key, &effective);
            is_hidden = is_hidden && !agree_on(effective, one.specified, key);
        }
        if (is_hidden && !plan->nodes.empty())
            plan->hazards.push_back(fmt::format(
                "{}: the new value would not be applied, because every node overrides it. Remove "
                "it from their overrides.yaml or config.yaml.",
                key));
    }
    return {};
}

// Any file may hold secrets, unless only these settings name it.
bool is_public_file(const Spec& spec, const std::string& file) {
    bool is_named = false;
    for (const auto& [key, values] : spec) {
        if (std::ranges::count(values, file) == 0) continue;
        if (content_of(key) != Content::kPublicPolicy) return false;
        is_named = true;
    }
    return is_named;
}

// Adds the lines of the file in `own` that the one in `other` lacks.
void add_own_lines(char sign, const Spec& own, const Spec& other, const std::string& file,
                   json::array* out) {
    const std::vector<std::string> theirs = lines_of(spec_file(other, file));
    std::multiset<std::string> shared(theirs.begin(), theirs.end());
    const bool is_public = is_public_file(own, file);
    const std::vector<std::string> ours = lines_of(spec_file(own, file));
    for (std::size_t i = 0; i < ours.size(); ++i)
        if (shared.extract(ours[i]).empty())
            out->emplace_back(
                fmt::format("{} line {}: {}", sign, i + 1, is_public ? ours[i] : "CLASSIFIED"));
}

}  // namespace

std::string spec_digest(const Spec& spec) {
    return base::hex_encode(base::sha256(spec_text(spec))).substr(0, 8);
}

base::Result<RolloutPlan> plan_rollout(const PlanInput& in) {
    const StoredSpec& stored = in.stored;
    RolloutPlan plan{.from = stored.spec, .record = in.wanted, .absent = in.absent};
    Spec& to = plan.record.to;
    TRY_VOID(plan_release(in, &to));
    if (!stored.rollout.id.empty()) {
        // The nodes keep what the interrupted one gave them until it is their turn.
        plan.record.id = stored.rollout.id;
        if ((in.wanted.restarts_all || in.release) && stored.rollout.to != to)
            return base::invalid_argument(
                stored.rollout.command +
                " has not finished; run coxctl rollout resume or coxctl rollout undo first");
    }
    // Those of a recorded rollout were accepted when it began.
    if (stored.rollout.id.empty() || stored.rollout.to != to)
        plan.hazards = setting_hazards(plan.from, to, in.database_bytes);
    add_overwrite_hazard(in, &plan);
    for (const auto& [name, node] : in.nodes) {
        auto one = plan_node(in, plan.record, node);
        if (!one) return one.error().with_context(name);
        plan.nodes[name] = std::move(*one);
    }
    if (stored.rollout.id.empty() || stored.rollout.to != to) TRY_VOID(add_override_hazards(&plan));
    TRY_VOID(check_encryption_plan(plan));
    if (!in.wanted.command.empty()) TRY_VOID(check_node_releases(in, &plan));
    return plan;
}

base::Result<std::string> rolled_back(const NodePlan& plan, const NodeConfig& now) {
    if (now.config == plan.after) return plan.undone;
    return converged(now.config, now.bases, plan.committed);
}

base::Result<std::string> plan_text(const RolloutPlan& plan, bool as_json) {
    std::string text;
    const auto section = [&](const std::string& title, const Spec& from, const Spec& to) {
        json::array changes;
        for (const auto& key : differing_keys(from, to)) {
            if (is_per_host(key)) continue;
            if (changes.empty()) text += title + ":\n";
            const std::string was = show_setting(from, key), is = show_setting(to, key);
            text += fmt::format("  {}: {} -> {}\n", key, was, is);
            changes.push_back(json::object{{"key", key}, {"from", was}, {"to", is}});
            if (!key.starts_with(kSpecFiles) || !from.contains(key) || !to.contains(key)) continue;
            json::array& lines = changes.back().as_object()["lines"].emplace_array();
            add_own_lines('-', from, to, key, &lines);
            add_own_lines('+', to, from, key, &lines);
            for (const auto& line : lines)
                text += "    " + std::string(line.as_string()) + "\n";
        }
        return changes;
    };
    const json::array changes = section("Changes to the specification", plan.from, plan.record.to);
    json::object nodes;
    for (const auto& [name, one] : plan.nodes) {
        TRY(const Spec before, parse_spec(one.before, name));
        TRY(const Spec after, parse_spec(one.after, name));
        Spec effective = one.overrides;
        effective.insert(after.begin(), after.end());
        nodes[name] = json::object{
            {"changes", section("Changes on " + name, before, after)},
            {"overrides", section("Overrides that stay on " + name, one.specified, effective)},
            {"needsRestart", one.needs_restart}};
        if (one.needs_restart && one.before == one.after)
            text += name + " needs a restart to apply or confirm its config.yaml.\n";
    }
    for (const auto& name : plan.absent)
        text += name + " is unavailable. It catches up before it serves again.\n";
    if (!as_json) return text.empty() ? "All nodes follow the specification.\n" : text;
    return json::serialize(json::object{{"changes", changes},
                                        {"nodes", nodes},
                                        {"unavailable", json::value_from(plan.absent)},
                                        {"hazards", json::value_from(plan.hazards)}}) +
           "\n";
}

}  // namespace tools
