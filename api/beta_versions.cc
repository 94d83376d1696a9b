#include "api/beta_versions.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <map>
#include <span>

#include "api/proto/admissionregistration_v1.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "api/quantity.h"
#include "api/scheme.h"

namespace api {
namespace {

using google::protobuf::UnknownField;
using google::protobuf::UnknownFieldSet;

// Except as decode_beta() handles them, their kinds have the field numbers of v1.
constexpr std::string_view kConvertibleVersions[] = {"admissionregistration.k8s.io/v1beta1",
                                                     "batch/v1beta1",
                                                     "certificates.k8s.io/v1beta1",
                                                     "coordination.k8s.io/v1beta1",
                                                     "discovery.k8s.io/v1beta1",
                                                     "flowcontrol.apiserver.k8s.io/v1beta1",
                                                     "flowcontrol.apiserver.k8s.io/v1beta2",
                                                     "flowcontrol.apiserver.k8s.io/v1beta3",
                                                     "networking.k8s.io/v1beta1",
                                                     "node.k8s.io/v1beta1",
                                                     "policy/v1beta1",
                                                     "resource.k8s.io/v1beta1",
                                                     "resource.k8s.io/v1beta2",
                                                     "scheduling.k8s.io/v1beta1",
                                                     "storage.k8s.io/v1beta1",
                                                     "storagemigration.k8s.io/v1beta1"};

// --- Fields that moved. These functions rewrite one message, and fail if it is malformed. They
// leave out the fields that are newer than the last release that stored the version.

using Rewrite = bool (*)(UnknownFieldSet* fields);

// Applies `rewrite` to each message at a path of field numbers.
bool rewrite_at(std::string* encoded, std::span<const int> path, Rewrite rewrite) {
    UnknownFieldSet fields;
    if (!fields.ParseFromString(*encoded)) return false;
    if (path.empty()) return rewrite(&fields) && fields.SerializeToString(encoded);
    for (int i = 0; i < fields.field_count(); ++i) {
        UnknownField* field = fields.mutable_field(i);
        if (field->number() != path[0] || field->type() != UnknownField::TYPE_LENGTH_DELIMITED)
            continue;
        std::string inner(field->length_delimited());
        if (!rewrite_at(&inner, path.subspan(1), rewrite)) return false;
        field->set_length_delimited(inner);
    }
    return fields.SerializeToString(encoded);
}

// Moves the fields with the old numbers to their new ones in `to`, which may be `from`.
void move_fields(UnknownFieldSet* from, const std::map<int, int>& numbers, UnknownFieldSet* to) {
    UnknownFieldSet moved;
    for (int i = 0; i < from->field_count(); ++i) {
        const UnknownField& field = from->field(i);
        const auto number = numbers.find(field.number());
        if (number == numbers.end()) continue;
        if (field.type() == UnknownField::TYPE_VARINT)
            moved.AddVarint(number->second, field.varint());
        if (field.type() == UnknownField::TYPE_LENGTH_DELIMITED)
            moved.AddLengthDelimited(number->second, field.length_delimited());
    }
    for (const auto& number : numbers)
        from->DeleteByNumber(number.first);
    to->MergeFrom(moved);
}

// The content of a singular string or message; "" if it is not set.
std::string bytes_at(const UnknownFieldSet& fields, int number) {
    for (int i = 0; i < fields.field_count(); ++i)
        if (const UnknownField& field = fields.field(i);
            field.number() == number && field.type() == UnknownField::TYPE_LENGTH_DELIMITED)
            return std::string(field.length_delimited());
    return "";
}

// serviceName and servicePort became service.
bool rewrite_ingress_backend(UnknownFieldSet* fields) {
    IntOrString port;
    if (!port.ParseFromString(bytes_at(*fields, 2))) return false;
    networking::IngressServiceBackend service;
    service.set_name(bytes_at(*fields, 1));
    service.mutable_port()->set_name(port.strval());
    service.mutable_port()->set_number(port.intval());
    const std::string encoded = service.SerializeAsString();
    if (!service.name().empty()) fields->AddLengthDelimited(4, encoded);
    return true;
}

// zone took the number of hints.
bool rewrite_endpoint(UnknownFieldSet* fields) {
    move_fields(fields, {{7, 8}}, fields);
    return true;
}

// The fields of basic moved into the device.
bool rewrite_device(UnknownFieldSet* fields) {
    UnknownFieldSet basic;
    if (!basic.ParseFromString(bytes_at(*fields, 2))) return false;
    fields->DeleteByNumber(2);
    for (int number = 1; number <= 11; ++number)
        move_fields(&basic, {{number, number + 1}}, fields);
    return true;
}

// nodeName and allNodes became optional, so their zero values must not be set.
bool rewrite_slice_spec(UnknownFieldSet* fields) {
    if (bytes_at(*fields, 3).empty()) fields->DeleteByNumber(3);
    for (int i = 0; i < fields->field_count(); ++i)
        if (const UnknownField& field = fields->field(i);
            field.number() == 5 && field.type() == UnknownField::TYPE_VARINT && field.varint() == 0)
            fields->DeleteByNumber(5);
    return true;
}

// Everything but name and firstAvailable moved into exactly.
bool rewrite_device_request(UnknownFieldSet* fields) {
    UnknownFieldSet exactly;
    move_fields(fields, {{2, 1}, {3, 2}, {4, 3}, {5, 4}, {6, 5}, {8, 6}, {9, 7}}, &exactly);
    move_fields(fields, {{7, 3}}, fields);
    if (bytes_at(exactly, 1).empty()) return true;
    std::string encoded;
    if (!exactly.SerializeToString(&encoded)) return false;
    fields->AddLengthDelimited(2, encoded);
    return true;
}

// tolerations and capacity have other numbers.
bool rewrite_device_subrequest(UnknownFieldSet* fields) {
    move_fields(fields, {{7, 6}, {8, 7}}, fields);
    return true;
}

bool rewrite_v1beta1(std::string_view kind, std::string* encoded) {
    struct Rule {
        std::string_view kind;
        std::vector<int> path;
        Rewrite rewrite;
    };
    static const Rule kRules[] = {
        {"Ingress", {2, 1}, rewrite_ingress_backend},              // spec.backend
        {"Ingress", {2, 3, 2, 1, 1, 2}, rewrite_ingress_backend},  // spec.rules.http.paths.backend
        {"EndpointSlice", {2}, rewrite_endpoint},                  // endpoints
        {"ResourceSlice", {2}, rewrite_slice_spec},                // spec
        {"ResourceSlice", {2, 6}, rewrite_device},                 // spec.devices
        {"ResourceClaim", {2, 1, 1}, rewrite_device_request},      // spec.devices.requests
        {"ResourceClaim", {2, 1, 1, 3}, rewrite_device_subrequest},
        {"ResourceClaimTemplate", {2, 2, 1, 1}, rewrite_device_request},
        {"ResourceClaimTemplate", {2, 2, 1, 1, 3}, rewrite_device_subrequest}};
    return std::ranges::all_of(kRules, [&](const Rule& rule) {
        return rule.kind != kind || rewrite_at(encoded, rule.path, rule.rewrite);
    });
}

// --- Fields whose meaning changed.

void convert_ingress(networking::Ingress* ingress) {
    for (auto& rule : *ingress->mutable_spec()->mutable_rules()) {
        if (!rule.ingressrulevalue().has_http()) continue;
        for (auto& path : *rule.mutable_ingressrulevalue()->mutable_http()->mutable_paths())
            if (!path.has_pathtype()) path.set_pathtype("ImplementationSpecific");
    }
}

void convert_endpoint_slice(discovery::EndpointSlice* slice) {
    for (auto& endpoint : *slice->mutable_endpoints()) {
        auto& topology = *endpoint.mutable_deprecatedtopology();
        if (const auto zone = topology.find("topology.kubernetes.io/zone");
            zone != topology.end()) {
            endpoint.set_zone(zone->second);
            topology.erase(zone);
        }
        if (const auto host = topology.find("kubernetes.io/hostname");
            host != topology.end() && host->second == endpoint.nodename())
            topology.erase(host);
    }
}

// An empty selector matched no pod, and in v1 it matches all. Each version expresses the other's
// meaning with a label that no pod has.
void convert_disruption_budget(policy::PodDisruptionBudget* budget) {
    static constexpr auto kLabel = "pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match";
    if (!budget->spec().has_selector()) return;
    auto* terms = budget->mutable_spec()->mutable_selector()->mutable_matchexpressions();
    if (terms->empty() && budget->spec().selector().matchlabels().empty()) {
        auto* term = terms->Add();
        term->set_key(kLabel);
        term->set_operator_("Exists");
        return;
    }
    const auto is_marker = [](const auto& term) { return term.key() == kLabel; };
    terms->erase(std::remove_if(terms->begin(), terms->end(), is_marker), terms->end());
}

// v1 has other defaults, or none.
template <class Configuration>
void convert_webhooks(Configuration* configuration) {
    for (auto& webhook : *configuration->mutable_webhooks()) {
        if (!webhook.has_failurepolicy()) webhook.set_failurepolicy("Ignore");
        if (!webhook.has_matchpolicy()) webhook.set_matchpolicy("Exact");
        if (!webhook.has_sideeffects()) webhook.set_sideeffects("Unknown");
        if (!webhook.has_timeoutseconds()) webhook.set_timeoutseconds(30);
        if (webhook.admissionreviewversions().empty())
            webhook.add_admissionreviewversions("v1beta1");
    }
}

template <class T>
void convert_if(Message* object, void (*convert)(T*)) {
    if (object->GetDescriptor() == T::descriptor()) convert(static_cast<T*>(object));
}

}  // namespace

bool is_convertible_beta(const TypeMeta& type) {
    const std::string& version = type.api_version;
    if (version == "extensions/v1beta1") return type.kind == "Ingress";
    // The signer of an old CSR depends on its PEM. No cluster keeps a CSR for long.
    return std::ranges::count(kConvertibleVersions, version) > 0 &&
           type.kind != "CertificateSigningRequest" &&
           find_kind(version.substr(0, version.rfind("beta")), type.kind) != nullptr;
}

bool decode_beta(const TypeMeta& type, std::string_view encoded, Message* out) {
    std::string bytes(encoded);
    if (type.api_version.ends_with("/v1beta1") && !rewrite_v1beta1(type.kind, &bytes)) return false;
    return out->ParseFromString(bytes) && convert_beta_values(out);
}

bool convert_beta_values(Message* out) {
    convert_if(out, convert_ingress);
    convert_if(out, convert_endpoint_slice);
    convert_if(out, convert_disruption_budget);
    convert_if(out, convert_webhooks<admissionregistration::MutatingWebhookConfiguration>);
    convert_if(out, convert_webhooks<admissionregistration::ValidatingWebhookConfiguration>);
    mutable_meta(out)->mutable_annotations()->erase(
        "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares");
    mutable_meta(out)->clear_selflink();
    return canonicalize(out).has_value();
}

}  // namespace api
