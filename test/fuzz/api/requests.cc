#include "test/fuzz/api/requests.h"

#include <fmt/format.h>

#include <boost/json.hpp>
#include <map>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/quote.h"
#include "base/check.h"
#include "test/fuzz/api/examples.h"

namespace fuzz {
namespace {

namespace json = boost::json;

constexpr const char* kJson = "application/json";
constexpr const char* kYaml = "application/yaml";
constexpr const char* kProtobuf = "application/vnd.kubernetes.protobuf";
constexpr const char* kApply = "application/apply-patch+yaml";
constexpr const char* kJsonPatch = "application/json-patch+json";
constexpr const char* kMergePatch = "application/merge-patch+json";
constexpr const char* kCrds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
constexpr const char* kAdmission = "/apis/admissionregistration.k8s.io/v1/";
// The listener's limit for a request's headers.
constexpr std::size_t kMaxTarget = 1 << 20;

net::Request as_administrator(std::string method, std::string target, std::string body,
                              const char* type = kJson) {
    net::Request out{.method = std::move(method), .target = std::move(target)};
    out.headers.add("authorization", fmt::format("Bearer {}", kAdministrator));
    out.headers.add("content-type", type);
    out.body = net::share(std::move(body));
    return out;
}

std::string versions_with(const std::string& schema) {
    return R"("versions":[{"name":"v1","served":true,"storage":true,"subresources":{"status":{},)"
           R"("scale":{"specReplicasPath":".spec.b","statusReplicasPath":".status.b"}},)"
           R"("additionalPrinterColumns":[{"name":"A","type":"string","jsonPath":".spec..a"}],)"
           R"("schema":{"openAPIV3Schema":{"type":"object","properties":{"spec":)" +
           schema + R"(,"status":)" + schema + "}}}}]";
}

Sample sample_of(const api::ResourceInfo& resource, json::value object) {
    json::object& members = object.is_object() ? object.get_object() : object.emplace_object();
    members["apiVersion"] = resource.api_version();
    members["kind"] = resource.kind;
    json::object& metadata = members.emplace("metadata", json::object()).first->value().as_object();
    metadata.emplace("name", "a");
    metadata.emplace("labels", json::object{{"a", "b"}});
    metadata.erase("namespace");
    Sample out{.collection = fmt::format(
                   "/{}/{}{}/{}", resource.group.empty() ? "api" : "apis", resource.api_version(),
                   resource.namespaced ? "/namespaces/n" : "", resource.plural),
               .type = &api::codec::type_info(resource.prototype()),
               .object = std::move(object)};
    for (const auto& subresource : resource.subresources)
        out.subresources.emplace_back(subresource.name);
    return out;
}

std::string name_of(const Sample& sample) {
    return std::string(sample.object.at("metadata").at("name").as_string());
}

Sample renamed(Sample sample, const std::string& name) {
    sample.object.at("metadata").at("name") = name;
    return sample;
}

std::string escaped(std::string_view text) {
    constexpr std::string_view kHex = "0123456789ABCDEF";
    std::string out;
    for (const unsigned char c : text.substr(0, kMaxTarget))
        if (c > ' ' && c < 0x7F && c != '%' && c != '&' && c != '?' && c != '/' && c != '#')
            out += static_cast<char>(c);
        else
            out += {'%', kHex[c / 16], kHex[c % 16]};
    return out;
}

std::string query(Grammar& g) {
    std::string out;
    while (g.one_in(3)) {
        const std::string parameter = g.pick({"dryRun=All",
                                              "pretty=true",
                                              "watch=true",
                                              "limit=1",
                                              "fieldValidation=Strict",
                                              "labelSelector=",
                                              "fieldSelector=",
                                              "resourceVersion=",
                                              "continue=",
                                              "timeout=",
                                              "fieldManager=",
                                              "includeObject=Object",
                                              "propagationPolicy=Foreground",
                                              "limit=",
                                              "gracePeriodSeconds=",
                                              "timeoutSeconds=",
                                              "resourceVersionMatch=NotOlderThan",
                                              "sendInitialEvents=true&allowWatchBookmarks=true",
                                              "container=",
                                              "sinceTime="});
        out += "&" + parameter;
        if (parameter.ends_with('='))
            out += escaped(parameter.ends_with("Selector=") ? g.selector() : g.text());
    }
    return out;
}

std::string accept(Grammar& g) {
    std::string type = g.pick({kJson, kYaml, kProtobuf, "*/*"});
    if (!g.one_in(3)) return type;
    return type +
           g.pick({";as=Table;g=meta.k8s.io;v=v1", ";as=PartialObjectMetadata;g=meta.k8s.io;v=v1",
                   ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1", ";stream=watch",
                   ";,;=", ";as=APIGroupDiscoveryList;g=apidiscovery.k8s.io;v=v2"});
}

// The body that a subresource or a DELETE takes instead of the object; nullopt if there is none.
std::optional<Sample> other_body(std::string_view method, std::string_view subresource) {
    static const std::map<std::string_view, const char*> kBodies{
        {"DELETE", R"({"apiVersion":"v1","kind":"DeleteOptions"})"},
        {"binding", R"({"apiVersion":"v1","kind":"Binding","target":{"name":"a"}})"},
        {"eviction", R"({"apiVersion":"policy/v1","kind":"Eviction"})"},
        {"scale",
         R"({"apiVersion":"autoscaling/v1","kind":"Scale","metadata":{"name":"a"},"spec":{}})"},
        {"token", R"({"apiVersion":"authentication.k8s.io/v1","kind":"TokenRequest","spec":{}})"}};
    const auto found = kBodies.find(method == "DELETE" ? method : subresource);
    if (found == kBodies.end()) return std::nullopt;
    const api::TypeMeta type = api::peek_type(found->second).value();
    const std::unique_ptr<google::protobuf::Message> message(
        api::new_message(api::message_name_of(type.api_version, type.kind)));
    return Sample{.type = &api::codec::type_info(*message), .object = json::parse(found->second)};
}

std::string body_of(const Sample& sample, std::string_view type, Grammar& g) {
    g.begin(type == kYaml || type == kApply);
    if (g.one_in(type == kYaml ? 3 : 8)) return g.value();
    if (type == kJsonPatch) return g.json_patch(sample.object);
    if (type != kProtobuf || sample.type == nullptr) return g.edited(sample.object, sample.type);
    const std::unique_ptr<google::protobuf::Message> message(
        api::codec::prototype_of(*sample.type->descriptor).New());
    api::TypeMeta meta;
    if (!api::from_value(sample.object, message.get(), &meta)) message->Clear();
    return api::encode_envelope_raw(meta, message->SerializeAsString() + g.protobuf(*sample.type));
}

std::vector<net::Request> policy(Grammar& g) {
    const bool mutates = g.one_in(2);
    const std::string path = kAdmission + std::string(mutates ? "mutating" : "validating");
    const std::string variable = api::json_quote(g.cel("object"));
    const std::string value = g.cel(g.pick({"object", "variables.a", "request"}));
    const std::string action =
        mutates
            ? R"("reinvocationPolicy":"Never","mutations":[{"patchType":"JSONPatch","jsonPatch":{"expression":)" +
                  api::json_quote("[JSONPatch{op:'add',path:'/spec/a',value:" + value + "}]") +
                  "}}]"
            : R"("validations":[{"expression":)" + api::json_quote("dyn(" + value + ") != 0") +
                  "}]";
    return {
        as_administrator(
            "POST", path + "admissionpolicies",
            R"({"metadata":{"name":"p"},"spec":{"matchConstraints":{"resourceRules":[{"operations":["*"],)"
            R"("apiGroups":["*"],"apiVersions":["*"],"resources":["*"]}]},)"
            R"("variables":[{"name":"a","expression":)" +
                variable + "}]," + action + "}}"),
        as_administrator(
            "POST", path + "admissionpolicybindings",
            R"({"metadata":{"name":"p"},"spec":{"policyName":"p","validationActions":["Deny"]}})")};
}

// Large inputs are rare, and most requests fail before their body is read. This one does not.
net::Request expanding_write(const Sample& sample, Grammar& g) {
    const std::size_t choice = g.below(4);
    if (choice == 0) return as_administrator("POST", sample.collection, g.aliases(), kYaml);
    if (choice == 1 && sample.type != nullptr)
        return as_administrator("POST", sample.collection, g.flooded(sample.object, *sample.type));
    return as_administrator("PATCH", sample.collection + "/a", g.patch_chain(), kJsonPatch);
}

}  // namespace

Requests::Requests(Server* server) : server_(*server) {
    const auto create = [&](const std::string& path, const std::string& body) {
        const int status = server_.send(as_administrator("POST", path, body));
        CHECK(status == 201, "POST {}: {}", path, status);
    };
    const std::string rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/n/";
    create("/api/v1/namespaces", R"({"metadata":{"name":"n"}})");
    create("/api/v1/namespaces/n/serviceaccounts", R"({"metadata":{"name":"default"}})");
    create(
        rbac + "rolebindings",
        R"({"metadata":{"name":"tenant"},"roleRef":{"kind":"ClusterRole","name":"cluster-admin"},)"
        R"("subjects":[{"kind":"User","name":"tenant"}]})");
    create(kCrds,
           R"({"metadata":{"name":"widgets.fuzz.test"},"spec":{"group":"fuzz.test",)"
           R"("scope":"Namespaced","names":{"plural":"widgets","kind":"Widget"},)" +
               versions_with(R"({"type":"object","x-kubernetes-preserve-unknown-fields":true})") +
               "}}");
    const Sample widget{
        .collection = "/apis/fuzz.test/v1/namespaces/n/widgets",
        .subresources = {"status", "scale"},
        .object = json::parse(R"({"apiVersion":"fuzz.test/v1","kind":"Widget",)"
                              R"("metadata":{"name":"a"},"spec":{"a":[{}],"b":1}})")};
    create(widget.collection, api::json_text(widget.object));
    examples_.push_back({widget});
    auto examples = read_examples();
    for (const auto& resource : api::all_resources()) {
        auto& objects = examples[fmt::format("{} {}", resource.api_version(), resource.kind)];
        if (objects.empty()) objects.emplace_back();
        std::vector<Sample>& of_kind = examples_.emplace_back();
        for (const json::value& object : objects)
            of_kind.push_back(sample_of(resource, object));
        const Sample stored = renamed(of_kind[0], "a");
        // These would stand in the way of all other requests. Some kinds also reject the name.
        if (resource.group != "admissionregistration.k8s.io" && resource.kind != "ResourceQuota")
            server_.send(
                as_administrator("POST", stored.collection, api::json_text(stored.object)));
    }
    server_.keep();
}

std::string Requests::token(Grammar& g) const {
    if (!g.one_in(8)) return g.pick({kAdministrator, kAdministrator, kTenant, kTenant, kNode, ""});
    if (g.one_in(4)) return escaped(g.text());
    const std::string header = g.edited({{"alg", "ES256"}}, nullptr);
    json::value claims = json::parse(
        R"({"sub":"system:serviceaccount:n:a","exp":4000000000,"kubernetes.io":{"namespace":"n",)"
        R"("serviceaccount":{"name":"a","uid":"a"},"pod":{"name":"a","uid":"a"}}})");
    claims.as_object()["iss"] = claims.as_object()["aud"] = kIssuer;
    return base::make_jws(server_.signer(), header, g.edited(claims, nullptr)).value();
}

net::Request Requests::request_for(const Sample& sample, Grammar& g) const {
    net::Request out;
    g.begin();
    out.method = g.pick({"POST", "POST", "PATCH", "PATCH", "PATCH", "PUT", "GET", "GET", "DELETE"});
    if (const std::string bearer = token(g); !bearer.empty())
        out.headers.add("authorization", "Bearer " + bearer.substr(0, kMaxTarget));
    if (g.one_in(16)) out.headers.add("impersonate-user", escaped(g.text()));
    if (g.one_in(16)) out.headers.add("accept-encoding", "gzip");
    out.headers.add("accept", accept(g));
    const std::string subresource =
        !sample.subresources.empty() && g.one_in(3) ? g.pick_from(sample.subresources) : "";
    out.target = sample.collection;
    if (!subresource.empty() || (out.method == "POST") == g.one_in(6))
        out.target += "/" + (g.one_in(8) ? escaped(g.text()) : escaped(name_of(sample)));
    if (!subresource.empty()) out.target += "/" + subresource;
    if (g.one_in(32))
        out.target = g.pick({"/api/", "/apis/", "/apis/fuzz.test/", "/openapi/v3/apis/fuzz.test/v1",
                             "/readyz/", "/version", "/api/v1/watch/", "/openid/v1/jwks"}) +
                     escaped(g.text());
    const std::string type =
        out.method == "PATCH"
            ? g.pick({kMergePatch, kJsonPatch, kApply, "application/strategic-merge-patch+json"})
            : g.pick({kJson, kYaml, kProtobuf});
    out.target += (type == kApply ? "?force=true&fieldManager=a" : "?") + query(g);
    out.target.resize(std::min(out.target.size(), kMaxTarget));
    if (out.method == "GET") return out;
    Sample body = other_body(out.method, subresource).value_or(sample);
    if (out.method == "POST" && subresource.empty() && name_of(body) == "a")
        body = renamed(std::move(body), "b");
    out.headers.add("content-type", type);
    out.body = net::share(body_of(body, type, g));
    return out;
}

std::vector<net::Request> Requests::next(Grammar& g) const {
    std::vector<net::Request> out;
    g.begin();
    const std::size_t choice = g.below(32);
    if (choice == 30) out = policy(g);
    if (choice == 31)
        out = {as_administrator("PATCH", kCrds + std::string("/widgets.fuzz.test"),
                                R"({"spec":{)" + versions_with(g.schema()) + "}}", kMergePatch)};
    const std::vector<Sample>& of_kind = choice >= 24 ? examples_[0] : g.pick_from(examples_);
    if (choice % 3 == 0 && g.is_scaled() && out.empty()) return {expanding_write(of_kind[0], g)};
    std::string name = "a";
    if (g.one_in(2)) {
        const Sample& example = g.pick_from(of_kind);
        name = name_of(example) == "a" ? "b" : name_of(example);
        g.begin();
        out.push_back(as_administrator("POST", example.collection,
                                       g.edited(renamed(example, name).object, example.type)));
    }
    out.push_back(request_for(renamed(g.pick_from(of_kind), name), g));
    return out;
}

}  // namespace fuzz
