#include "apiserver/request/negotiate.h"

#include <boost/algorithm/string.hpp>
#include <vector>

#include "api/status.h"
#include "base/ascii.h"

namespace apiserver {
namespace {

constexpr std::string_view kJsonType = "application/json";
constexpr std::string_view kYamlType = "application/yaml";
constexpr std::string_view kProtobufType = "application/vnd.kubernetes.protobuf";

struct Alternative {
    std::string type;
    std::string as;
    std::string group;
    std::string version;
};

Alternative parse(std::string_view text) {
    std::vector<std::string> parts;
    boost::split(parts, text, [](char c) { return c == ';'; });
    Alternative out;
    for (std::size_t i = 0; i < parts.size(); ++i) {
        boost::trim(parts[i]);
        if (i == 0) {
            out.type = boost::to_lower_copy(parts[i]);
            continue;
        }
        const auto equals = parts[i].find('=');
        const std::string key = parts[i].substr(0, equals);
        const std::string value = equals == std::string::npos ? "" : parts[i].substr(equals + 1);
        if (key == "as") out.as = value;
        if (key == "g") out.group = value;
        if (key == "v") out.version = value;
    }
    return out;
}

bool known_form(const Alternative& a) {
    if (a.as.empty()) return a.group.empty() && a.version.empty();
    if (a.as == "APIGroupDiscoveryList")
        return a.group == "apidiscovery.k8s.io" && a.version == "v2";
    const bool meta = a.group == "meta.k8s.io" && (a.version == "v1" || a.version == "v1beta1");
    return meta && (a.as == "Table" || a.as == "PartialObjectMetadata" ||
                    a.as == "PartialObjectMetadataList");
}

}  // namespace

std::string_view media_type(std::string_view header) {
    return base::trim(header.substr(0, header.find(';')), " ");
}

std::string Accepted::content_type(bool stream) const {
    std::string out(format == Format::kProtobuf ? kProtobufType
                    : format == Format::kYaml   ? kYamlType
                                                : kJsonType);
    if (as == "APIGroupDiscoveryList")
        out += ";g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    if (stream) out += ";stream=watch";
    return out;
}

base::Result<Accepted> negotiate(std::string_view accept, const Forms& forms) {
    // What kubelets and controllers send.
    if (forms.protobuf && accept.substr(0, accept.find(',')) == kProtobufType)
        return Accepted{Format::kProtobuf, "", ""};
    if (boost::trim_copy(accept).empty()) return Accepted{};
    std::vector<std::string> alternatives;
    boost::split(alternatives, accept, [](char c) { return c == ','; });
    for (const auto& text : alternatives) {
        const Alternative a = parse(text);
        if (!known_form(a) || (a.as == "Table" && !forms.tables)) continue;
        Accepted out{Format::kJson, a.as, a.version};
        if (a.type == kJsonType || a.type == "*/*" || a.type == "application/*") return out;
        const bool is_partial = a.as.starts_with("PartialObjectMetadata");
        if (a.type == kProtobufType && (is_partial || (a.as.empty() && forms.protobuf)))
            return out.format = Format::kProtobuf, out;
        if (a.type == kYamlType && a.as != "APIGroupDiscoveryList")
            return out.format = Format::kYaml, out;
    }
    std::vector<std::string> known{std::string(kJsonType), std::string(kYamlType)};
    if (forms.protobuf) known.emplace_back(kProtobufType);
    return api::not_acceptable(known);
}

base::Result<Format> body_format(std::string_view content_type) {
    const auto type = media_type(content_type);
    if (type.empty() || type == kJsonType) return Format::kJson;
    if (type == kYamlType) return Format::kYaml;
    if (type == kProtobufType) return Format::kProtobuf;
    return api::unsupported_media_type(
        {std::string(kJsonType), std::string(kYamlType), std::string(kProtobufType)});
}

}  // namespace apiserver
