#include "hosts/lifecycle/spec/plan.h"

#include <boost/json.hpp>

#include "hosts/lifecycle/host_api.h"
#include "hosts/lifecycle/host_store.h"
#include "hosts/lifecycle/progress.h"
#include "kvstore/admin/key_calls.h"

namespace tools {

namespace json = boost::json;

namespace {

constexpr const char* kEncryptionKey = "encryption-provider-config";

base::Result<hosts::Keyring> stored_keyring(const MasterHost& host) {
    TRY(const Target store, host_target(host));
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(hosts::kKeyringKey));
    const auto found =
        call_at<etcdserverpb::RangeResponse>(store, "/etcdserverpb.KV/Range", request);
    if (!found)
        return found.error().with_context(
            "cannot read the specification, which needs a quorum (see coxctl doctor)");
    if (found->kvs().empty()) return base::not_found("the datastore has no keyring");
    TRY(const std::string key, host.files().cluster_key());
    return hosts::open_keyring(found->kvs(0).value(), key);
}

base::Result<NodePlan> plan_node(const MasterHost& host, const ClusterNode& node,
                                 const RolloutPlan& plan, const RolloutOptions& options,
                                 bool is_adopted) {
    TRY(const json::value report, call_node(host, node, "report"));
    TRY(const json::value read, call_node(host, node, "config-read"));
    const NodePaths paths{string_at(read, "/directory"), string_at(read, "/state")};
    SpecChange change{resolve_spec(plan.from, paths), resolve_spec(plan.to, paths)};
    if (is_adopted)
        for (const auto& [key, file] : hosts::HostFiles(paths.directory).adopted_settings())
            for (Spec* side : {&change.from, &change.to})
                side->try_emplace(key, 1, file);
    NodePlan out{.node = node, .before = string_at(read, "/config"), .specified = change.to};
    // What an interrupted rollout has left on trial is not an override.
    const std::string confirmed = string_at(read, "/confirmed");
    TRY(const Spec own, parse_spec(confirmed, node.name + ": config.yaml"));
    for (const auto& key : differing_keys(own, change.from)) {
        if (!options.resets_overrides || may_differ(key)) continue;
        if (key == kEncryptionKey && !setting_of(plan.to, key).starts_with(kSpecFiles)) continue;
        change.from.erase(key);
        if (own.contains(key)) change.from[key] = own.at(key);
    }
    const auto merged = merge_spec(confirmed, change);
    if (!merged) return merged.error().with_context(node.name);
    out.after = *merged;
    TRY(const Spec after, parse_spec(out.after, node.name + ": config.yaml"));
    const json::array edited = array_at(report, "/edited");
    if (std::ranges::count(edited, json::value(kEncryptionKey)) > 0)
        return base::invalid_argument(
            fmt::format("{} was edited in config.yaml on {}; run coxctl restart there",
                        kEncryptionKey, node.name));
    TRY(const Spec before, parse_spec(out.before, node.name + ": config.yaml"));
    const std::string file = setting_of(after, kEncryptionKey);
    out.changes_encryption =
        file != setting_of(own, kEncryptionKey) || file != setting_of(before, kEncryptionKey);
    out.overrides_encryption = file != setting_of(change.to, kEncryptionKey);
    out.is_on_trial = value_at(report, "/trial/active") == true;
    out.needs_restart =
        options.restarts_all || out.after != out.before || !edited.empty() || out.is_on_trial;
    return out;
}

base::Status plan_release(const RolloutOptions& options, RolloutPlan* plan) {
    TRY(const api::Release current, release_of(plan->from));
    // A file without the key must not take the cluster to the default version.
    if (const auto it = plan->from.find(kReleaseKey); it != plan->from.end()) plan->to.insert(*it);
    TRY(const api::Release specified, release_of(plan->to));
    if (specified != current)
        return base::invalid_argument(
            fmt::format("{} must stay {}; only coxctl upgrade --kubernetes changes it", kReleaseKey,
                        current.text()));
    const api::Release wanted = options.release.value_or(current), next{current.minor + 1};
    if (wanted < current || wanted > next)
        return base::invalid_argument(
            fmt::format("--kubernetes: the cluster is at {}, {}", current.text(),
                        wanted < current ? "and its version cannot be lowered"
                                         : "so upgrade it to " + next.text() + " first"));
    if (wanted == next) plan->to[kReleaseKey] = {next.text()};
    return {};
}

json::array changes_between(const Spec& from, const Spec& to) {
    json::array out;
    for (const auto& key : differing_keys(from, to))
        if (!is_per_host(key))
            out.push_back(json::object{
                {"key", key}, {"from", show_setting(from, key)}, {"to", show_setting(to, key)}});
    return out;
}

}  // namespace

base::Result<RolloutPlan> plan_rollout(const MasterHost& host, const RolloutOptions& options) {
    RolloutPlan plan;
    TRY(const hosts::Keyring keyring, stored_keyring(host));
    TRY(plan.from, spec_from_lines(keyring.settings));
    TRY(plan.to, options.file.empty() ? plan.from : read_spec(options.file));
    TRY_VOID(plan_release(options, &plan));
    TRY(const auto nodes, list_nodes(host, host.client_url(), base::Millis(5000)));
    for (const auto& node : nodes) {
        TRY(plan.nodes.emplace_back(), plan_node(host, node, plan, options, keyring.is_adopted));
    }
    if (std::ranges::none_of(plan.nodes, &NodePlan::changes_encryption) &&
        setting_of(plan.from, kEncryptionKey) == setting_of(plan.to, kEncryptionKey))
        return plan;
    // Each node compares only its own two files, so the new one must be the same on all.
    if (const auto file = setting_of(plan.to, kEncryptionKey);
        !file.empty() && !file.starts_with(kSpecFiles))
        return base::invalid_argument(fmt::format(
            "{} cannot be rolled out unless it names a file in $FILES", kEncryptionKey));
    for (const NodePlan& one : plan.nodes)
        if (one.overrides_encryption)
            return base::invalid_argument(
                fmt::format("{} overrides {}; use a file in $FILES, with --reset-overrides",
                            one.node.name, kEncryptionKey));
    return plan;
}

base::Status print_plan(const RolloutPlan& plan, bool as_json) {
    std::string text;
    const auto section = [&](const std::string& title, const Spec& from, const Spec& to) {
        json::array changes = changes_between(from, to);
        if (!changes.empty()) text += title + ":\n";
        for (const auto& c : changes)
            text += fmt::format("  {}: {} -> {}\n", string_at(c, "/key"), string_at(c, "/from"),
                                string_at(c, "/to"));
        return changes;
    };
    const json::array changes = section("Changes to the specification", plan.from, plan.to);
    json::object nodes;
    for (const NodePlan& one : plan.nodes) {
        TRY(const Spec before, parse_spec(one.before, one.node.name));
        TRY(const Spec after, parse_spec(one.after, one.node.name));
        nodes[one.node.name] = json::object{
            {"changes", section("Changes on " + one.node.name, before, after)},
            {"overrides", section("Overrides that stay on " + one.node.name, one.specified, after)},
            {"needsRestart", one.needs_restart}};
        if (one.needs_restart && one.before == one.after)
            text += one.node.name + " needs a restart to apply or confirm its config.yaml.\n";
    }
    if (as_json)
        text = json::serialize(json::object{{"changes", changes}, {"nodes", nodes}}) + "\n";
    fmt::print("{}", text.empty() ? "All nodes follow the specification.\n" : text);
    (void)std::fflush(stdout);
    return {};
}

base::Status print_spec_diff(const MasterHost& host, const RolloutOptions& options, bool as_json) {
    TRY(const RolloutPlan plan, plan_rollout(host, options));
    return print_plan(plan, as_json);
}

base::Status print_spec(const MasterHost& host, bool as_json) {
    auto keyring = stored_keyring(host);
    if (!keyring) {
        say("this is this node's copy, because the datastore cannot be read: {}",
            keyring.error().message);
        TRY(keyring, host.files().open_keyring());
    }
    TRY(const Spec spec, spec_from_lines(keyring->settings));
    fmt::print("{}", as_json ? json::serialize(json::value_from(spec)) + "\n" : spec_text(spec));
    return {};
}

}  // namespace tools
