#include "apiserver/admission/static_manifests.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/kinds/kind.h"
#include "api/scheme.h"
#include "base/file.h"
#include "net/http.h"

namespace apiserver {

namespace {

using ManifestFiles = std::map<std::string, std::string>;  // contents by name

base::Result<ManifestFiles> read_manifest_files(const std::string& directory) {
    ManifestFiles out;
    std::error_code ec;
    for (std::filesystem::directory_iterator it(directory, ec), end; it != end; it.increment(ec)) {
        const auto has_suffix = [&](std::string_view suffix) {
            return net::equals_ignoring_case(it->path().extension().string(), suffix);
        };
        if (!(has_suffix(".yaml") || has_suffix(".yml") || has_suffix(".json")) ||
            it->is_directory(ec))
            continue;
        TRY(out[it->path().filename()], base::read_file(it->path()));
    }
    if (ec) return base::errno_error(ec.value(), directory);
    return out;
}

// A manifest must not depend on an object that the API can change.
base::Status check_self_contained(const boost::json::value& manifest) {
    for (const std::string field : {"paramKind", "paramRef"})
        if (!api::value_at(manifest, "/spec/" + field).is_null())
            return base::invalid_argument("spec." + field +
                                          ": a static manifest cannot have parameters");
    if (const auto& webhooks = api::value_at(manifest, "/webhooks"); webhooks.is_array())
        for (const auto& webhook : webhooks.get_array())
            if (!api::value_at(webhook, "/clientConfig/service").is_null())
                return base::invalid_argument(
                    "clientConfig.service: a static webhook must use clientConfig.url");
    return {};
}

// Collects the objects of one plugin.
class ManifestParser {
  public:
    explicit ManifestParser(const std::string& plugin)
        : kind_(plugin.ends_with("Policy")
                    ? plugin
                    : plugin.substr(0, plugin.find("Admission")) + "WebhookConfiguration") {}

    base::Result<std::vector<api::ObjectPtr>> parse(const ManifestFiles& files) {
        for (const auto& [name, text] : files)
            if (const auto added = add_file(text); !added) return added.error().with_context(name);
        for (const auto& [binding, policy] : policy_names_)
            if (!objects_.contains({kind_, policy}))
                return base::invalid_argument(
                    fmt::format("{}Binding {:?}: spec.policyName: {:?} is not in this directory",
                                kind_, binding, policy));
        std::vector<api::ObjectPtr> out;
        out.reserve(objects_.size());
        for (const auto& [key, object] : objects_)
            out.push_back(object);
        return out;
    }

  private:
    static constexpr const char* kVersion = "admissionregistration.k8s.io/v1";

    base::Status add_file(std::string_view text) {
        api::JsonProblems repeated;  // A repeated key can drop a list of rules.
        TRY(const auto documents, api::parse_yaml_documents(text, &repeated));
        if (!repeated.empty()) return base::invalid_argument(api::strict_decoding_error(repeated));
        for (const auto& document : documents)
            TRY_VOID(add_document(document));
        return {};
    }

    base::Status add_document(const boost::json::value& document) {
        const std::string kind = api::string_at(document, "/kind");
        if (!kind.ends_with("List")) {
            const auto added = add_object(document, kind);
            if (added) return {};
            return added.error().with_context(
                fmt::format("{} {:?}", kind, api::string_at(document, "/metadata/name")));
        }
        auto items = api::value_at(document, "/items");
        if (!items.is_array()) return base::invalid_argument(kind + ": items: must be a list");
        for (auto& item : items.get_array()) {
            if (kind != "List" && item.is_object()) {
                item.get_object().emplace("apiVersion", api::string_at(document, "/apiVersion"));
                item.get_object().emplace("kind", kind.substr(0, kind.rfind("List")));
            }
            TRY_VOID(add_document(item));
        }
        return {};
    }

    base::Status add_object(const boost::json::value& manifest, const std::string& kind) {
        const api::ResourceInfo* resource = api::find_kind(kVersion, kind);
        if (resource == nullptr || !kind.starts_with(kind_))
            return base::invalid_argument("kind: this directory is for " + kind_);
        auto object = api::clone(resource->prototype());
        TRY_VOID(api::read_settings(api::json_text(manifest), {kVersion, kind}, object.get()));
        const std::string name = api::meta_of(*object).name();
        if (!name.ends_with(".static.k8s.io"))
            return base::invalid_argument("metadata.name: must end with .static.k8s.io");
        TRY_VOID(check_self_contained(manifest));
        kinds::set_defaults(*resource, object.get());
        auto errors = kinds::validate_create(*resource, *object);
        std::erase_if(errors, [](const api::FieldError& error) {
            return error.path == "metadata.name" &&
                   error.detail.find("reserved") != std::string::npos;
        });
        TRY_VOID(first_error(errors));
        if (!objects_.emplace(std::pair(kind, name), std::move(object)).second)
            return base::invalid_argument("metadata.name: another manifest has this name");
        if (kind != kind_) policy_names_[name] = api::string_at(manifest, "/spec/policyName");
        return {};
    }

    const std::string kind_;
    std::map<std::pair<std::string, std::string>, api::ObjectPtr> objects_;  // by kind and name
    std::map<std::string, std::string> policy_names_;                        // by binding
};

}  // namespace

base::Status StaticManifests::follow(base::Loop& loop, const std::string& plugin,
                                     const std::string& directory) {
    const auto files = std::make_shared<ManifestFiles>();  // as last read
    const auto read = [files](const std::string& path) -> base::Result<std::string> {
        TRY(*files, read_manifest_files(path));
        std::string all;  // what upstream hashes for its metric
        for (const auto& [name, text] : *files)
            if (!text.empty()) all.append(text).push_back('\0');
        return all;
    };
    const auto apply = [this, files, plugin](const std::string&) -> base::Status {
        TRY(by_plugin_[plugin], ManifestParser(plugin).parse(*files));
        auto all = std::make_shared<std::vector<api::ObjectPtr>>();
        for (const auto& [name, objects] : by_plugin_)
            all->insert(all->end(), objects.begin(), objects.end());
        *objects_.lock() = std::move(all);
        return {};
    };
    const ReloadMetrics metrics{"manifest_admission", plugin};
    TRY_VOID(directories_.emplace_back(loop, plugin + " staticManifestsDir", metrics, true)
                 .follow(directory, apply, read));
    metrics.count_reload(
        true);  // upstream counts the first load of manifests, but of no other file
    return {};
}

}  // namespace apiserver
