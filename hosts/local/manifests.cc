#include "hosts/local/manifests.h"

#include <absl/cleanup/cleanup.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <thread>

#include "api/codec/json.h"
#include "api/status.h"
#include "base/file.h"
#include "hosts/local/owned.h"
#include "hosts/node/config_check.h"
#include "hosts/objects/spec_manifests.h"

namespace tools {

namespace {

// Errors have only the server's message, because the caller names the manifest.
base::Result<json::value> request_json(const Cluster& cluster, const std::string& method,
                                       const std::string& path, const json::value& body = nullptr) {
    auto out = cluster.api(nullptr, std::chrono::minutes(1)).call(method, path, body);
    if (!out) return api::from_status(api::to_status(out.error()));
    return out;
}

std::string namespace_path(const Manifest& object) {
    return "/namespaces/" +
           net::percent_encode(object.namespace_name.empty() ? "default" : object.namespace_name);
}

// Whether `object` is a Pod that admission has rejected, and its default ServiceAccount is missing.
bool lacks_default_account(const Cluster& cluster, const Manifest& object,
                           const base::Error& error) {
    const std::string account = string_at(object.json, "/spec/serviceAccountName");
    if (error.code != base::Code::kPermissionDenied || object.kind != "Pod" ||
        (!account.empty() && account != "default"))
        return false;
    const auto found = request_json(
        cluster, "GET", "/api/v1" + namespace_path(object) + "/serviceaccounts/default");
    return !found && api::is_not_found(found.error());
}

// Server-side apply needs a name, and unique keys in lists such as `env`. A manifest that lacks
// them is created, or merged into the existing object.
base::Result<json::value> write_manifest(const Cluster& cluster, const std::string& collection,
                                         const Manifest& object) {
    // With the same manager, an implied Namespace would lose the labels of an earlier manifest.
    const std::string query = object.is_optional ? "?fieldManager=coxctl-import"
                                                 : "?fieldManager=coxctl&fieldValidation=Strict";
    const std::string path = collection + "/" + net::percent_encode(object.name) + query;
    if (!object.name.empty())
        if (auto applied = request_json(cluster, "APPLY", path + "&force=true", object.json);
            applied || !applied.error().message.starts_with("failed to create typed patch object"))
            return applied;
    auto created = request_json(cluster, "POST", collection + query, object.json);
    if (created || object.name.empty() || !api::is_already_exists(created.error())) return created;
    return request_json(cluster, "PATCH", path, object.json);
}

base::Status apply_manifest(const Cluster& cluster, const Manifest& object) {
    std::map<std::string, json::value> discovery;  // not kept, because a CRD may follow
    const auto collection =
        find_collection(cluster.api(nullptr, std::chrono::minutes(1)), object.json, &discovery);
    if (!collection) return api::from_status(api::to_status(collection.error()));
    if (!collection->empty()) {
        TRY_VOID(write_manifest(cluster, *collection, object));
        return {};
    }
    if (object.is_custom)
        return base::not_found(
            fmt::format("the CRD for the kind {:?} in {:?} is missing; add it with --manifests",
                        object.kind, object.api_version));
    return base::not_found(fmt::format("{:?} has no such kind", object.api_version));
}

base::Status apply_in_any_order(const Cluster& cluster, std::vector<Manifest> manifests) {
    // For a new CRD to be served.
    constexpr std::chrono::seconds kPatience{5};
    // Every Namespace gets a default ServiceAccount, but only once the controllers have started.
    constexpr std::chrono::seconds kPatienceWithControllers{60};
    auto progressed = std::chrono::steady_clock::now();
    for (bool awaits_controllers = false;;) {
        // The account may appear between a rejection and the check, which needs one more round.
        const bool awaited_controllers = std::exchange(awaits_controllers, false);
        base::Status outcome;
        std::string skipped;
        const auto applied = std::erase_if(manifests, [&](const Manifest& object) {
            const base::Status done = apply_manifest(cluster, object);
            if (!done && object.is_optional) {
                skipped += fmt::format("skipped {}: {:?}\n", object.origin, done.error().message);
            } else if (!done && outcome) {
                outcome = done.error().with_context(object.origin);
                awaits_controllers = lacks_default_account(cluster, object, done.error());
            }
            return done.has_value();
        });
        if (manifests.empty()) return {};
        const auto now = std::chrono::steady_clock::now();
        if (applied > 0) progressed = now;
        if (now - progressed >
            (awaits_controllers || awaited_controllers ? kPatienceWithControllers : kPatience)) {
            fmt::print(stderr, "{}", skipped);
            return outcome;
        }
        std::this_thread::sleep_for(base::Millis(50));
    }
}

}  // namespace

base::Result<ClusterFixture> ClusterFixture::read(const FixtureSources& sources) {
    ClusterFixture out;
    if (sources.manifests.empty() && sources.pools.empty() && sources.scenario.empty()) return out;
    const json::object request{
        {"manifests", json::array(sources.manifests.begin(), sources.manifests.end())},
        {"pools", json::array(sources.pools.begin(), sources.pools.end())},
        {"scenario", sources.scenario}};
    const int output = ::memfd_create("fixture", MFD_CLOEXEC);
    if (output < 0) return base::errno_error(errno, "memfd_create");
    const absl::Cleanup close_output = [&] { ::close(output); };
    TRY(const int code,
        run_owned({server_program(), "__fixture", api::json_text(request)}, output));
    if (code > 1)
        return base::internal_error(
            fmt::format("{} could not read the manifests: exit code {}", server_program(), code));
    TRY(const auto text, base::Mapping::of(output, ::lseek(output, 0, SEEK_END), "the manifests"));
    if (code == 1) return base::invalid_argument(std::string(text.bytes()));
    TRY(const json::value fixture, api::parse_json(text.bytes()));
    for (const auto& warning : fixture.at("warnings").as_array())
        fmt::print(stderr, "{}\n", string_at(warning, ""));
    for (const auto& node : fixture.at("nodes").as_array())
        out.nodes[string_at(node, "/metadata/name")] = api::json_text(node);
    for (const auto& item : fixture.at("objects").as_array())
        out.manifests.push_back({.origin = string_at(item, "/origin"),
                                 .api_version = string_at(item, "/object/apiVersion"),
                                 .kind = string_at(item, "/object/kind"),
                                 .namespace_name = string_at(item, "/object/metadata/namespace"),
                                 .name = string_at(item, "/object/metadata/name"),
                                 .json = item.at("object"),
                                 .is_optional = item.at("optional").as_bool(),
                                 .is_custom = value_at(item, "/custom") == true});
    return out;
}

base::Status apply_manifests(const Cluster& cluster, std::vector<Manifest> manifests) {
    const auto last = std::ranges::stable_partition(manifests, [](const Manifest& object) {
        return object.is_custom || !object.kind.ends_with("WebhookConfiguration");
    });
    std::vector<Manifest> webhooks(last.begin(), last.end());
    manifests.erase(last.begin(), last.end());
    TRY_VOID(apply_in_any_order(cluster, std::move(manifests)));
    return apply_in_any_order(cluster, std::move(webhooks));
}

}  // namespace tools
