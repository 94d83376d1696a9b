#include "hosts/objects/spec_manifests.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <filesystem>
#include <set>

#include "api/codec/yaml_file.h"
#include "api/status.h"
#include "base/abandon.h"
#include "base/file.h"
#include "hosts/objects/manifest_fields.h"
#include "hosts/settings/config_reader.h"
#include "net/http.h"

namespace tools {

namespace {

constexpr const char* kRbacPath = "/apis/rbac.authorization.k8s.io/v1";

// Returns the text of a file that the setting `manifests` names.
using ManifestReader = std::function<base::Result<std::string>(const std::string& path)>;

struct SpecObject {
    std::string origin;  // for errors
    json::value json;
};

// As for kubectl, whatever has `items` is a list.
base::Status collect_objects(json::value value, std::vector<json::value>* out) {
    json::value* items = value.is_object() ? value.get_object().if_contains("items") : nullptr;
    if (items == nullptr) {
        out->push_back(std::move(value));
        return {};
    }
    if (items->is_null()) return {};
    if (!items->is_array()) return base::invalid_argument("items: expected a list of objects");
    const std::string kind = string_at(value, "/kind");
    for (json::value& item : items->get_array()) {
        // The items of a PodList need not repeat their type.
        if (auto* fields = item.if_object(); fields != nullptr && !fields->contains("kind")) {
            fields->emplace("kind", kind.substr(0, kind.rfind("List")));
            fields->emplace("apiVersion", string_at(value, "/apiVersion"));
        }
        TRY_VOID(collect_objects(std::move(item), out));
    }
    return {};
}

base::Result<std::vector<json::value>> objects_in_file(const ManifestReader& read,
                                                       const std::string& path) {
    TRY(const std::string text, read(path));
    TRY(auto documents, api::read_yaml_documents(text, path));
    std::vector<json::value> out;
    for (json::value& document : documents)
        if (!document.is_null()) TRY_VOID(collect_objects(std::move(document), &out));
    return out;
}

// What the API server stores once, whichever version of its group a manifest uses.
std::string identity_of(const json::value& object) {
    const std::string version = string_at(object, "/apiVersion");
    const std::string space = string_at(object, "/metadata/namespace");
    return fmt::format("{} {} {} {}", version.substr(0, version.find('/') + 1),
                       string_at(object, "/kind"), space.empty() ? "default" : space,
                       string_at(object, "/metadata/name"));
}

base::Result<std::vector<SpecObject>> read_objects(const Config& config,
                                                   const ManifestReader& read) {
    std::vector<SpecObject> out;
    std::set<std::string> seen;
    for (const std::string& path : config.workers.manifests) {
        const std::string file = std::filesystem::path(path).filename().string();
        TRY(auto objects, in_context(objects_in_file(read, path), file));
        for (int number = 1; json::value & object : objects) {
            for (const std::string_view field : {"/apiVersion", "/kind", "/metadata/name"})
                if (string_at(object, field).empty())
                    return base::invalid_argument(fmt::format("{}: object {} has no {}", file,
                                                              number,
                                                              field.substr(field.rfind('/') + 1)));
            const std::string name =
                string_at(object, "/kind") + " " + string_at(object, "/metadata/name");
            // Two versions of one object would replace each other without end.
            if (!seen.insert(identity_of(object)).second)
                return base::invalid_argument(fmt::format("{}: {} occurs twice", file, name));
            out.push_back({fmt::format("{}: {}", file, name), std::move(object)});
            ++number;
        }
    }
    return out;
}

base::Result<std::vector<SpecObject>> installed_objects(const Config& config) {
    return read_objects(config, std::bind_front(read_spec_file, std::cref(config)));
}

base::Result<std::vector<SpecObject>> objects_of(const Spec& spec) {
    Spec one;
    copy_setting(spec, "manifests", &one);
    TRY(const Config config, config_of(one));
    return read_objects(config, [&](const std::string& key) -> base::Result<std::string> {
        return spec_file(spec, key);
    });
}

base::Status force_apply(const ApiEndpoint& api, const std::string& path, const json::value& object,
                         bool is_dry_run = false) {
    const auto applied =
        api.call("APPLY",
                 fmt::format("{}?force=true&fieldManager={}&fieldValidation=Strict{}", path,
                             kManifestManager, is_dry_run ? "&dryRun=All" : ""),
                 object);
    // Without the request's path, for which a condition has no room.
    return applied ? base::Status() : api::from_status(api::to_status(applied.error()));
}

bool is_clusters_own(const json::value& binding) {
    const std::string name = string_at(binding, "/metadata/name");
    return object_at(binding, "/metadata/labels").contains("kubernetes.io/bootstrapping") ||
           name.starts_with("coxswain:") || name.starts_with("kubeadm:");
}

// A binding's role is immutable, so it must be replaced.
bool changes_role(const json::value& live, const json::value& object) {
    return string_at(object, "/apiVersion").starts_with("rbac.authorization.k8s.io/") &&
           !is_clusters_own(live) &&
           (value_at(live, "/roleRef/kind") != value_at(object, "/roleRef/kind") ||
            value_at(live, "/roleRef/name") != value_at(object, "/roleRef/name"));
}

struct ManifestApplier {
    ApiEndpoint api;
    std::string secret;  // for fields_to_apply()
    bool is_dry_run = false;
    std::map<std::string, json::value> discovery;

    // Whether the API server would create it, if its name were free.
    base::Status validate(const json::value& object) {
        TRY(const std::string collection, find_collection(api, object, &discovery));
        const auto made = api.call("POST", collection + "?fieldValidation=Strict&dryRun=All",
                                   fields_to_apply(object, nullptr, secret));
        if (made || api::is_already_exists(made.error())) return {};
        return api::from_status(api::to_status(made.error()));
    }

    base::Status apply(const json::value& object) {
        TRY(const std::string collection, find_collection(api, object, &discovery));
        if (collection.empty())
            return base::invalid_argument(
                fmt::format("{:?} has no such kind", string_at(object, "/apiVersion")));
        const std::string path =
            collection + "/" + net::percent_encode(string_at(object, "/metadata/name"));
        const auto found = api.call("GET", path);
        if (!found && !api::is_not_found(found.error())) return found.error();
        json::value live = found.value_or(nullptr);
        if (found && changes_role(live, object)) {
            TRY_VOID(validate(object));
            if (is_dry_run) return {};
            // Another node may have replaced it meanwhile.
            const json::object same{{"uid", value_at(live, "/metadata/uid")}};
            TRY_VOID(api.call("DELETE", path, json::object{{"preconditions", same}}));
            live = nullptr;
        }
        return force_apply(api, path, fields_to_apply(object, live, secret), is_dry_run);
    }
};

// Whether `definition` is the CRD or the APIService that serves `object`.
bool defines(const json::value& definition, const json::value& object) {
    const std::string kind = string_at(definition, "/kind");
    const std::string group = string_at(definition, "/spec/group");
    if (!string_at(object, "/apiVersion").starts_with(group + "/")) return false;
    return kind == "APIService" ||
           (kind == "CustomResourceDefinition" &&
            string_at(definition, "/spec/names/kind") == string_at(object, "/kind"));
}

bool has_namespace_among(const json::value& object, const std::vector<SpecObject>& others) {
    return std::ranges::any_of(others, [&](const SpecObject& other) {
        return string_at(other.json, "/kind") == "Namespace" &&
               string_at(other.json, "/metadata/name") == string_at(object, "/metadata/namespace");
    });
}

// Whether the API server may accept `object` once the `others` are applied.
bool may_be_cured(const base::Error& error, const json::value& object,
                  const std::vector<SpecObject>& others) {
    // Admission depends on objects such as ServiceAccounts, PriorityClasses and quotas.
    if (error.code == base::Code::kPermissionDenied) return true;
    return std::ranges::any_of(
        others, [&](const SpecObject& other) { return defines(other.json, object); });
}

// `binding` is in the cluster. Only a RoleBinding has a namespace there.
bool has_left(const json::value& binding, const std::vector<SpecObject>& objects) {
    const auto is_ours = [](const json::value& entry) {
        return string_at(entry, "/manager") == kManifestManager;
    };
    const auto names_it = [&](const SpecObject& one) {
        if (string_at(binding, "/kind") == "RoleBinding")
            return identity_of(one.json) == identity_of(binding);
        return value_at(one.json, "/kind") == value_at(binding, "/kind") &&
               value_at(one.json, "/metadata/name") == value_at(binding, "/metadata/name");
    };
    // A copy that a person has made has the label, but not the manager.
    return std::ranges::any_of(array_at(binding, "/metadata/managedFields"), is_ours) &&
           std::ranges::none_of(objects, names_it);
}

base::Status withdraw_binding(const ApiEndpoint& api, const json::value& binding) {
    const std::string name = string_at(binding, "/metadata/name");
    const std::string space = string_at(binding, "/metadata/namespace");
    const std::string path =
        fmt::format("{}/{}/{}", kRbacPath,
                    space.empty() ? "clusterrolebindings" : "namespaces/" + space + "/rolebindings",
                    net::percent_encode(name));
    // The cluster needs its own bindings, so they lose only what the manifest has changed.
    if (is_clusters_own(binding))
        return force_apply(api, path,
                           json::object{{"apiVersion", value_at(binding, "/apiVersion")},
                                        {"kind", value_at(binding, "/kind")},
                                        {"metadata", json::object{{"name", name}}},
                                        {"roleRef", value_at(binding, "/roleRef")}});
    const auto deleted = api.call("DELETE", path);
    return deleted || api::is_not_found(deleted.error()) ? base::Status() : deleted.error();
}

void withdraw_bindings(const ApiEndpoint& api, const std::vector<SpecObject>& objects,
                       std::vector<base::Error>* errors) {
    for (const char* resource : {"clusterrolebindings", "rolebindings"}) {
        const auto list = api.call(
            "GET", fmt::format("{}/{}?labelSelector={}", kRbacPath, resource, kManifestBinding));
        std::vector<json::value> bindings;
        const base::Status read = list ? collect_objects(*list, &bindings) : list.error();
        if (!read) errors->push_back(read.error());
        for (const json::value& binding : bindings) {
            if (base::g_is_exiting || !has_left(binding, objects)) continue;
            if (const base::Status done = withdraw_binding(api, binding); !done)
                errors->push_back(done.error());
        }
    }
}

}  // namespace

base::Result<std::string> read_spec_file(const Config& config, const std::string& path) {
    if (config.host_dir.empty() || path.find(kInstalledFiles) == path.npos)
        return base::invalid_argument(
            fmt::format("expected a file of the specification, as $FILES/NAME, not {:?}", path));
    return base::read_file(path);
}

base::Status check_spec_manifests(const Config& config) {
    TRY_VOID(in_context(installed_objects(config), "manifests"));
    return {};
}

base::Result<std::vector<std::string>> rejected_manifests(const MasterHost& host,
                                                          const SpecChange& change) {
    const auto may_matter = [](const std::string& key) {
        return key == "manifests" || key.starts_with(kSpecFiles);
    };
    // A restart or an upgrade must work with whatever is stored.
    if (std::ranges::none_of(differing_keys(change.from, change.to), may_matter))
        return std::vector<std::string>();
    const auto before = objects_of(change.from).value_or(std::vector<SpecObject>());
    TRY(auto changed, in_context(objects_of(change.to), "manifests"));
    std::erase_if(changed, [&](const SpecObject& one) {
        return std::ranges::count(before, one.json, &SpecObject::json) > 0;
    });
    ManifestApplier applier{.api = {host.api_url(), host.api_tls()}, .is_dry_run = true};
    std::vector<std::string> out;
    for (const SpecObject& object : changed) {
        base::Status done = applier.apply(object.json);
        // A dry run creates no namespace, so one that exists stands in for it.
        if (!done && api::is_not_found(done.error()) && has_namespace_among(object.json, changed)) {
            json::value moved = object.json;
            moved.at("metadata").as_object()["namespace"] = "default";
            done = applier.validate(moved);
        }
        if (done || may_be_cured(done.error(), object.json, changed)) continue;
        out.push_back(fmt::format("manifests: {}: {}", object.origin, done.error().message));
        // Each of the others would wait as long.
        if (done.error().code == base::Code::kUnavailable ||
            done.error().code == base::Code::kDeadlineExceeded)
            break;
    }
    return out;
}

base::Status apply_spec_manifests(const MasterHost& host) {
    TRY(const Config config, host.config());
    TRY(const auto objects, installed_objects(config));
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    // The timeout is short, because a shutdown waits for it.
    ManifestApplier applier{.api = {host.api_url(), host.api_tls(), base::Millis(5000)},
                            .secret = keyring.accounts};
    std::vector<base::Error> errors;
    for (const SpecObject& object : objects) {
        if (base::g_is_exiting) return {};
        const base::Status done = applier.apply(object.json);
        if (!done) errors.push_back(done.error().with_context(object.origin));
    }
    // Last, so that a renamed binding leaves no gap.
    withdraw_bindings(applier.api, objects, &errors);
    if (errors.empty()) return {};
    if (errors.size() == 1) return errors[0];
    return base::Error{errors[0].code, fmt::format("{} objects failed, first {}", errors.size(),
                                                   errors[0].message)};
}

base::Result<std::string> find_collection(const ApiEndpoint& api, const json::value& object,
                                          std::map<std::string, json::value>* discovery) {
    const std::string version = string_at(object, "/apiVersion");
    const std::string root = (version.find('/') == version.npos ? "/api/" : "/apis/") +
                             boost::replace_first_copy(net::percent_encode(version), "%2F", "/");
    if (!discovery->contains(root)) {
        const auto found = api.call("GET", root);
        if (!found && !api::is_not_found(found.error())) return found.error();
        (*discovery)[root] = found.value_or(nullptr);
    }
    for (const json::value& resource : array_at(discovery->at(root), "/resources")) {
        const std::string plural = string_at(resource, "/name");
        if (string_at(resource, "/kind") != string_at(object, "/kind") ||
            plural.find('/') != plural.npos)
            continue;
        if (value_at(resource, "/namespaced") != true) return root + "/" + plural;
        const std::string space = string_at(object, "/metadata/namespace");
        return root + "/namespaces/" + net::percent_encode(space.empty() ? "default" : space) +
               "/" + plural;
    }
    return "";
}

}  // namespace tools
