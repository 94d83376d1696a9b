#include "api/references.h"

#include <google/protobuf/descriptor.h>

#include "api/codec/wire.h"
#include "api/proto/core_v1_reference.pb.h"
#include "base/bytes.h"

namespace api {

using google::protobuf::Descriptor;

namespace {

std::string text(const Descriptor& type, std::string_view message, const char* name) {
    const auto* f = type.FindFieldByName(name);
    if (f == nullptr) return "";
    const int path[] = {f->number()};
    return std::string(wire::find(message, path).value_or(""));
}

// The types of what is not set have no say: only fields that are there are walked.
void collect(const Descriptor& type, std::string_view message, std::string_view wanted,
             References* out) {
    std::string_view rest = message;
    for (wire::Field field; wire::take_field(&rest, &field);) {
        if (!field.is_delimited || !base::contains(field.bytes, wanted)) continue;
        const auto* f = type.FindFieldByNumber(field.number);
        if (f == nullptr) continue;
        const std::string_view name = f->name();
        // SecretVolumeSource and the two of Azure Files name theirs as text.
        if (name == "secretName" && !field.bytes.empty())
            out->secrets.emplace(text(type, message, "secretNamespace"), field.bytes);
        const Descriptor* part = f->message_type();
        if (part == nullptr || f->is_map() || name == "controllerPublishSecretRef" ||
            name == "controllerExpandSecretRef")
            continue;
        if (part == core::SecretReference::descriptor()) {
            out->secrets.emplace(text(*part, field.bytes, "namespace"),
                                 text(*part, field.bytes, "name"));
        } else if (part != core::LocalObjectReference::descriptor()) {
            collect(*part, field.bytes, wanted, out);
        } else if (type.name().starts_with("ConfigMap")) {
            // ConfigMapKeySelector, ConfigMapProjection …; all others are to secrets.
            out->config_maps.insert(text(*part, field.bytes, "name"));
        } else {
            out->secrets.emplace("", text(*part, field.bytes, "name"));
        }
    }
}

}  // namespace

References references_of(const Descriptor& type, std::string_view spec, std::string_view name) {
    References out;
    collect(type, spec, name, &out);
    return out;
}

References references_of(const Message& spec) {
    return references_of(*spec.GetDescriptor(), spec.SerializeAsString());
}

}  // namespace api
