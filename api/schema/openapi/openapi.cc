#include "api/schema/openapi/openapi.h"

#include <fmt/format.h>
#include <google/protobuf/message.h>
#include <openssl/evp.h>

#include <algorithm>
#include <boost/json.hpp>
#include <map>

#include "api/release.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "api/schema/custom_resource.h"
#include "api/schema/openapi/annotate.h"

namespace api {

namespace json = boost::json;
using openapi::Dialect;
using openapi::Schemas;
using openapi::TypeRef;

namespace {

TypeRef message_type(std::string_view api_version, std::string_view kind) {
    TypeRef out;
    out.message = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(
        message_name_of(api_version, kind));
    return out;
}

// The object of a resource, or its list.
TypeRef type_of(const ResourceInfo& r, bool list) {
    if (!r.has_own_message()) return {nullptr, &r, list};
    if (list) return message_type(r.api_version(), r.list_kind());
    return {r.prototype().GetDescriptor(), nullptr, false};
}

std::string camel_case(std::string_view words) {
    std::string out;
    bool start = true;
    for (char c : words) {
        if (start && c >= 'a' && c <= 'z') c = static_cast<char>(c - 32);
        start = c == '.' || c == '-';
        if (!start) out += c;
    }
    return out;
}

// "RbacAuthorization".
std::string group_in_id(const ResourceInfo& r) {
    std::string_view group = r.group.empty() ? "core" : r.group;
    if (constexpr std::string_view kSuffix = ".k8s.io"; group.ends_with(kSuffix))
        group.remove_suffix(kSuffix.size());
    return camel_case(group);
}

// ["rbacAuthorization_v1"]. Generators name their classes after it.
json::array tags_of(const ResourceInfo& r) {
    std::string group = group_in_id(r);
    group[0] = base::to_lower(group[0]);
    return {group + "_" + std::string(r.version)};
}

json::array object_media_types(const ResourceInfo& r) {
    json::array out{"application/json", "application/yaml"};
    if (r.has_own_message()) out.emplace_back("application/vnd.kubernetes.protobuf");
    return out;
}

json::array request_media_types(const ResourceInfo& r, std::string_view action) {
    if (action != "patch") return r.has_own_message() ? json::array{"*/*"} : object_media_types(r);
    json::array out{"application/json-patch+json", "application/merge-patch+json",
                    "application/apply-patch+yaml"};
    if (r.has_own_message()) out.emplace_back("application/strategic-merge-patch+json");
    return out;
}

// Whether a deletion responds with the object instead of a Status (kinds::Facts::returns_deleted).
bool deletion_returns_object(const ResourceInfo& r) {
    constexpr std::string_view kKinds[] = {
        "CSIDriver", "CSINode", "DeviceClass", "PersistentVolume", "PersistentVolumeClaim", "Pod", "PodTemplate",
        "ResourceClaim", "ResourceClaimTemplate", "ResourceQuota", "ResourceSlice", "Service", "ServiceAccount", "StorageClass",
        "VolumeAttachment", "VolumeAttributesClass"};
    return r.custom == nullptr && std::ranges::count(kKinds, r.kind) > 0;
}

// The paths of a document, and the schemas that they speak of.
class Paths {
  public:
    Paths(Dialect dialect, Schemas* schemas) : dialect_(dialect), schemas_(*schemas) {}

    void add(const ResourceInfo& r);
    json::object take() { return std::move(paths_); }

  private:
    struct Operation {
        const char* method;  // of HTTP
        const char* action;  // x-kubernetes-action
        std::string id;
        std::string api_version;  // the kind that it is about
        std::string kind;
        TypeRef answer;
        TypeRef body;  // null: none
        // Of a stream: its query parameters. Those that are no strings have a suffix: "tty:boolean".
        std::string_view own_parameters;
    };
    void operation(const std::string& path, const Operation& o, const ResourceInfo& r);
    json::array query_parameters(const Operation& o) const;
    void add_responses(const Operation& o, const ResourceInfo& r, json::object* out);
    void connect(const std::string& path, const ResourceInfo& r, const Subresource& s);
    void subresource(const std::string& path, const ResourceInfo& r, const Subresource& s);
    json::object parameter(std::string_view name, const char* in, std::string_view type) const;
    // A request's or a response's body. Without a `type`, it is text.
    json::object content(const TypeRef& type, const json::array& media_types);

    Dialect dialect_;
    Schemas& schemas_;
    json::object paths_;
};

json::object Paths::parameter(std::string_view name, const char* in, std::string_view type) const {
    json::object out{{"name", name}, {"in", in}};
    if (std::string_view(in) == "path") out["required"] = true;
    if (dialect_ == Dialect::kV3)
        out["schema"] = json::object{{"type", type}};
    else
        out["type"] = type;
    return out;
}

json::object Paths::content(const TypeRef& type, const json::array& media_types) {
    const json::object schema{
        {"schema", type ? schemas_.reference(type) : json::object{{"type", "string"}}}};
    if (dialect_ == Dialect::kV2) return schema;
    json::object types;
    for (const auto& name : media_types)
        types[name.get_string()] = schema;
    return {{"content", std::move(types)}};
}

json::array Paths::query_parameters(const Operation& o) const {
    const std::string_view action = o.action;
    json::array out;
    const auto add = [&](std::string_view words) {
        while (!words.empty()) {
            const std::string_view word = words.substr(0, words.find(' '));
            words.remove_prefix(std::min(word.size() + 1, words.size()));
            const auto colon = word.find(':');
            out.push_back(parameter(word.substr(0, colon), "query",
                                    colon == word.npos ? "string" : word.substr(colon + 1)));
        }
    };
    add(o.own_parameters);
    if (action != "connect") add("pretty");
    if (action == "list" || action == "deletecollection")
        add("labelSelector fieldSelector continue resourceVersion resourceVersionMatch "
            "limit:integer timeoutSeconds:integer sendInitialEvents:boolean");
    if (action == "list") add("watch:boolean allowWatchBookmarks:boolean");
    if (action == "post" || action == "put" || action == "patch")
        add("dryRun fieldManager fieldValidation");
    if (action == "patch") add("force:boolean");
    if (action.starts_with("delete"))
        add("dryRun propagationPolicy gracePeriodSeconds:integer orphanDependents:boolean "
            "ignoreStoreReadErrorWithClusterBreakingPotential:boolean");
    return out;
}

void Paths::add_responses(const Operation& o, const ResourceInfo& r, json::object* out) {
    const std::string_view action = o.action;
    json::array types = action == "connect" ? json::array{"*/*"} : object_media_types(r);
    if (action == "get" && !o.answer) types.emplace_back("text/plain");
    if (action == "list" && r.has_own_message()) {
        types.emplace_back("application/json;stream=watch");
        types.emplace_back("application/vnd.kubernetes.protobuf;stream=watch");
    }
    json::object responses;
    const auto add = [&, body = content(o.answer, types)](const char* code, const char* meaning) {
        (responses[code] = body).get_object()["description"] = meaning;
    };
    add("200", "OK");
    if (action == "post" || action == "put" || (action == "patch" && r.custom == nullptr))
        add("201", "Created");
    if (action == "post" || action == "delete") add("202", "Accepted");
    responses["401"] = json::object{{"description", "Unauthorized"}};
    (*out)["responses"] = std::move(responses);
    if (dialect_ == Dialect::kV2) (*out)["produces"] = std::move(types);
}

void Paths::operation(const std::string& path, const Operation& o, const ResourceInfo& r) {
    const std::string_view action = o.action;
    json::array parameters = query_parameters(o);
    json::object out{{"tags", tags_of(r)}, {"operationId", o.id}};
    if (dialect_ == Dialect::kV2) out["consumes"] = request_media_types(r, action);
    if (o.body) {
        json::object body = content(o.body, request_media_types(r, action));
        if (!action.starts_with("delete")) body["required"] = true;
        if (dialect_ == Dialect::kV3) {
            out["requestBody"] = std::move(body);
        } else {
            body["name"] = "body";
            body["in"] = "body";
            parameters.push_back(std::move(body));
        }
    }
    out["parameters"] = std::move(parameters);
    add_responses(o, r, &out);
    out["x-kubernetes-action"] = o.action;
    out["x-kubernetes-group-version-kind"] = openapi::gvk(o.api_version, o.kind);

    auto& item = paths_[path];
    if (!item.is_object()) {
        json::array in_path;
        if (path.find("{name}") != std::string::npos)
            in_path.push_back(parameter("name", "path", "string"));
        if (path.find("{namespace}") != std::string::npos)
            in_path.push_back(parameter("namespace", "path", "string"));
        if (path.ends_with("{path}")) in_path.push_back(parameter("path", "path", "string"));
        item = json::object{};
        if (!in_path.empty()) item.get_object()["parameters"] = std::move(in_path);
    }
    item.get_object()[o.method] = std::move(out);
}

// "RbacAuthorizationV1": what follows the verb in an operation's ID.
std::string version_of_id(const ResourceInfo& r) {
    return group_in_id(r) + camel_case(r.version);
}

// "AppsV1NamespacedDeployment", with `infix` after the version.
std::string subject_of(const ResourceInfo& r, const std::string& infix = "") {
    return version_of_id(r) + infix + (r.namespaced ? "Namespaced" : "") + std::string(r.kind);
}

// Streams and proxies, which have no objects as bodies.
void Paths::connect(const std::string& path, const ResourceInfo& r, const Subresource& s) {
    std::vector<const char*> methods{"get", "post"};
    const bool is_proxy = s.name == "proxy";
    if (is_proxy) methods.insert(methods.end(), {"delete", "head", "options", "patch", "put"});
    for (const char* method : methods) {
        const std::string id = "connect" + subject_of(r, camel_case(method)) + camel_case(s.name);
        Operation one{method, "connect", id, r.api_version(), std::string(s.kind), {}, {}};
        one.own_parameters = is_proxy                  ? "path"
                             : s.name == "portforward" ? "ports:integer"
                             : s.name == "exec" ? "command container stdin:boolean stdout:boolean stderr:boolean tty:boolean"
                                                : "container stdin:boolean stdout:boolean stderr:boolean tty:boolean";
        operation(path, one, r);
        one.id += "WithPath";
        if (is_proxy) operation(path + "/{path}", one, r);
    }
}

void Paths::subresource(const std::string& path, const ResourceInfo& r, const Subresource& s) {
    if (r.custom == nullptr && s.kind.ends_with("Options"))
        return connect(path + "/" + std::string(s.name), r, s);
    if (r.custom == nullptr && s.name == "log") {
        Operation log{"get", "get", "read" + subject_of(r) + "Log", r.api_version(), std::string(r.kind), {}, {}};
        log.own_parameters =
            "container follow:boolean insecureSkipTLSVerifyBackend:boolean limitBytes:integer "
            "previous:boolean sinceSeconds:integer tailLines:integer timestamps:boolean";
        return operation(path + "/log", log, r);
    }
    const std::string api_version =
        s.group_version.empty() ? r.api_version() : std::string(s.group_version);
    const TypeRef type = s.kind == r.kind && api_version == r.api_version()
                             ? type_of(r, false)
                             : message_type(api_version, s.kind);
    if (!type) return;
    struct Row {
        const char* verb;
        const char* method;
        const char* in_id;
    };
    constexpr Row kRows[] = {{"get", "get", "read"},
                             {"create", "post", "create"},
                             {"update", "put", "replace"},
                             {"patch", "patch", "patch"}};
    for (const auto& row : kRows) {
        if (std::find(s.verbs.begin(), s.verbs.end(), row.verb) == s.verbs.end()) continue;
        const bool patch = std::string_view(row.verb) == "patch";
        const TypeRef body = std::string_view(row.verb) == "get" ? TypeRef()
                             : patch                             ? message_type("v1", "Patch")
                                                                 : type;
        operation(path + "/" + std::string(s.name),
                  {row.method, row.method, row.in_id + subject_of(r) + camel_case(s.name),
                   api_version, std::string(s.kind), type, body},
                  r);
    }
}

void Paths::add(const ResourceInfo& r) {
    const TypeRef type = type_of(r, false);
    const TypeRef list = type_of(r, true);
    const TypeRef status = message_type("v1", "Status");
    const TypeRef options = message_type("v1", "DeleteOptions");
    const std::string root = (r.group.empty() ? "/api/" : "/apis/") + r.api_version();
    const std::string collection =
        root + (r.namespaced ? "/namespaces/{namespace}/" : "/") + std::string(r.plural);
    const std::string one = collection + "/{name}";
    const std::string subject = subject_of(r);
    const auto add_if = [&](std::string_view verb, const std::string& path, const char* method,
                            const char* action, std::string id, const TypeRef& answer,
                            const TypeRef& body) {
        if (!r.has_verb(verb) || !answer) return;
        operation(
            path,
            {method, action, std::move(id), r.api_version(), std::string(r.kind), answer, body}, r);
    };
    if (r.custom == nullptr && !paths_.contains(root + "/")) {
        json::object get{{"tags", tags_of(r)}, {"operationId", "get" + version_of_id(r) + "APIResources"}};
        if (dialect_ == Dialect::kV2) get["consumes"] = object_media_types(r);
        add_responses({"get", "get", "", "", "", message_type("v1", "APIResourceList"), {}}, r, &get);
        paths_[root + "/"].emplace_object()["get"] = std::move(get);
    }
    add_if("list", collection, "get", "list", "list" + subject, list, {});
    if (r.namespaced)
        add_if("list", root + "/" + std::string(r.plural), "get", "list",
               "list" + version_of_id(r) + std::string(r.kind) + "ForAllNamespaces", list, {});
    add_if("create", collection, "post", "post", "create" + subject, type, type);
    add_if("deletecollection", collection, "delete", "deletecollection",
           "delete" + subject_of(r, "Collection"), status, options);
    add_if("get", one, "get", "get", "read" + subject, type, {});
    add_if("update", one, "put", "put", "replace" + subject, type, type);
    add_if("patch", one, "patch", "patch", "patch" + subject, type, message_type("v1", "Patch"));
    add_if("delete", one, "delete", "delete", "delete" + subject, deletion_returns_object(r) ? type : status, options);
    for (const auto& s : r.subresources)
        subresource(one, r, s);
}

std::string digest(std::string_view bytes) {
    unsigned char out[EVP_MAX_MD_SIZE];
    unsigned int size = 0;
    EVP_Digest(bytes.data(), bytes.size(), out, &size, EVP_sha512(), nullptr);
    return base::hex_encode(std::string_view(reinterpret_cast<char*>(out), size));
}

}  // namespace

std::string openapi_v3_path(const ResourceInfo& resource) {
    return (resource.group.empty() ? "api/" : "apis/") + resource.api_version();
}

std::vector<std::string> openapi_v3_paths() {
    std::vector<std::string> out;
    for (const ResourceInfo& r : served_resources())
        if (std::string path = openapi_v3_path(r); std::ranges::count(out, path) == 0)
            out.push_back(std::move(path));
    out.emplace_back(kOpenApiVersionPath);
    return out;
}

std::string openapi_v3_index(const ResourceList& custom) {
    // The documents follow from the program, whose version names them well enough, and from the
    // definitions.
    json::object paths;
    std::map<std::string, std::string> definitions;
    for (const auto& path : openapi_v3_paths())
        paths[path] = nullptr;
    for (const auto* r : custom) {
        const auto& m = r->custom->definition().metadata();
        const std::string path = openapi_v3_path(*r);
        paths[path] = nullptr;
        definitions[path] += m.uid() + std::to_string(m.generation());
    }
    for (auto& entry : paths) {
        const std::string path = entry.key();
        const std::string from = path + emulated_release().first_version() + definitions[path];
        entry.value() =
            json::object{{"serverRelativeURL", "/openapi/v3/" + path + "?hash=" + digest(from)}};
    }
    return json::serialize(json::object{{"paths", std::move(paths)}});
}

openapi::Part openapi::describe_resources(const ResourceList& resources, Dialect dialect) {
    Schemas schemas(dialect);
    Paths paths(dialect, &schemas);
    for (const ResourceInfo* r : resources)
        paths.add(*r);
    return {paths.take(), schemas.take(), schemas.messages()};
}

openapi::Part openapi::describe_messages(const Messages& messages, Dialect dialect) {
    Schemas schemas(dialect);
    for (const auto* message : messages)
        schemas.reference(message);
    schemas.add_messages();
    return {{}, schemas.take(), {}};
}

openapi::Part openapi::describe_version(Dialect dialect) {
    constexpr std::string_view kName = "io.k8s.apimachinery.pkg.version.Info";
    const json::array required{"major",     "minor",     "gitVersion", "gitCommit", "gitTreeState",
                               "buildDate", "goVersion", "compiler",   "platform"};
    json::object properties;
    for (const auto& name : required)
        properties[name.get_string()].emplace_object()["type"] = "string";
    for (const char* name :
         {"emulationMajor", "emulationMinor", "minCompatibilityMajor", "minCompatibilityMinor"})
        properties[name].emplace_object()["type"] = "string";
    Part out;
    json::value& schema = out.schemas[kName];
    schema = {{"type", "object"}, {"properties", std::move(properties)}, {"required", required}};
    annotate(kName, dialect, &schema);

    json::object get{{"tags", json::array{"version"}}, {"operationId", "getCodeVersion"}};
    json::object ok{{"schema", Schemas(dialect).reference_to(kName)}};
    if (dialect == Dialect::kV2)
        for (const char* key : {"consumes", "produces"})
            get[key] = json::array{"application/json"};
    else
        ok = json::object{{"content", json::object{{"application/json", ok}}}};
    ok["description"] = "OK";
    get["responses"] = json::object{{"200", std::move(ok)},
                                    {"401", json::object{{"description", "Unauthorized"}}}};
    out.paths["/version/"].emplace_object()["get"] = std::move(get);
    return out;
}

}  // namespace api
