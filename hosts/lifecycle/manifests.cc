#include "hosts/lifecycle/manifests.h"

#include <fmt/format.h>

#include <boost/json.hpp>
#include <filesystem>
#include <set>
#include <thread>

#include "api/codec/yaml.h"
#include "base/file.h"
#include "hosts/lifecycle/http_call.h"

namespace tools {

namespace fs = std::filesystem;
namespace json = boost::json;

namespace {

// Empty unless the pointer leads to a string.
std::string string_at(const json::value& value, const char* pointer) {
    boost::system::error_code ec;
    const json::value* found = value.find_pointer(pointer, ec);
    return found != nullptr && found->is_string() ? std::string(found->get_string()) : "";
}

const json::array* array_at(const json::value& value, const char* pointer) {
    boost::system::error_code ec;
    const json::value* found = value.find_pointer(pointer, ec);
    return found != nullptr ? found->if_array() : nullptr;
}

base::Status add_manifest(const std::string& file, const json::value& object,
                          std::vector<Manifest>* out) {
    const std::string kind = string_at(object, "/kind");
    if (const auto* items = array_at(object, "/items");
        items != nullptr && kind.ends_with("List")) {
        for (const json::value& item : *items)
            TRY_VOID(add_manifest(file, item, out));
        return {};
    }
    out->push_back({.file = file,
                    .api_version = string_at(object, "/apiVersion"),
                    .kind = kind,
                    .namespace_name = string_at(object, "/metadata/namespace"),
                    .name = string_at(object, "/metadata/name"),
                    .json = api::json_text(object)});
    if (!kind.empty() && !out->back().api_version.empty() && !out->back().name.empty()) return {};
    return base::invalid_argument(file + ": each object needs apiVersion, kind and metadata.name");
}

base::Result<json::value> request_json(const Cluster& cluster, const std::string& method,
                                       const std::string& path, const std::string& body) {
    TRY(const auto response, http_call(cluster.api_url() + path, cluster.admin_tls(),
                                       std::chrono::minutes(1), body, method));
    auto value = api::parse_json(response.text());
    if (response.status / 100 == 2) return value;
    return base::invalid_argument(value ? string_at(*value, "/message")
                                        : fmt::format("{} returned {}", path, response.status));
}

base::Status apply_manifest(const Cluster& cluster, const Manifest& object) {
    const auto slash = object.api_version.find('/');
    std::string path =
        slash == std::string::npos
            ? "/api/"
            : "/apis/" + net::percent_encode(object.api_version.substr(0, slash)) + "/";
    path += net::percent_encode(object.api_version.substr(slash + 1));
    TRY(const json::value discovery, request_json(cluster, "GET", path, ""));
    const json::array* resources = array_at(discovery, "/resources");
    for (const json::value& resource : resources != nullptr ? *resources : json::array()) {
        const std::string plural = string_at(resource, "/name");
        if (string_at(resource, "/kind") != object.kind || plural.find('/') != plural.npos)
            continue;
        const json::value* namespaced = resource.get_object().if_contains("namespaced");
        if (namespaced != nullptr && *namespaced == true)
            path += "/namespaces/" + net::percent_encode(object.namespace_name.empty()
                                                             ? "default"
                                                             : object.namespace_name);
        path += fmt::format("/{}/{}?fieldManager=coxctl&force=true&fieldValidation=Strict", plural,
                            net::percent_encode(object.name));
        TRY_VOID(request_json(cluster, "APPLY", path, object.json));
        return {};
    }
    return base::not_found(fmt::format("{:?} has no such kind", object.api_version));
}

}  // namespace

base::Result<std::vector<Manifest>> read_manifests(const std::string& directory) {
    std::set<std::string> files;
    std::error_code ec;
    for (fs::directory_iterator it(directory, ec), end; !ec && it != end; it.increment(ec))
        if (const fs::path type = it->path().extension();
            type == ".yaml" || type == ".yml" || type == ".json")
            files.insert(it->path());
    if (ec) return base::errno_error(ec.value(), "--manifests " + directory);
    std::vector<Manifest> out;
    for (const std::string& file : files) {
        TRY(const std::string text, base::read_file(file));
        const auto documents = api::parse_yaml_documents(text);
        if (!documents) return documents.error().with_context(file);
        for (const json::value& document : *documents)
            TRY_VOID(add_manifest(file, document, &out));
    }
    return out;
}

base::Status apply_manifests(const Cluster& cluster, std::vector<Manifest> manifests) {
    // For a new CRD to be served.
    constexpr std::chrono::seconds kPatience{5};
    // Every Namespace gets a default ServiceAccount, but only once the controllers have started.
    constexpr std::chrono::seconds kPatienceWithControllers{60};
    auto progressed = std::chrono::steady_clock::now();
    for (;;) {
        base::Status outcome;
        const auto applied = std::erase_if(manifests, [&](const Manifest& object) {
            const base::Status done = apply_manifest(cluster, object);
            if (!done && outcome)
                outcome = done.error().with_context(
                    fmt::format("{}: {} {:?}", object.file, object.kind, object.name));
            return done.has_value();
        });
        if (outcome) return outcome;
        const auto now = std::chrono::steady_clock::now();
        if (applied > 0) progressed = now;
        const bool awaits_controllers =
            outcome.error().message.ends_with(R"(serviceaccount "default" not found)");
        if (now - progressed > (awaits_controllers ? kPatienceWithControllers : kPatience))
            return outcome;
        std::this_thread::sleep_for(base::Millis(50));
    }
}

}  // namespace tools
