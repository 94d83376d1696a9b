#pragma once
// The protobuf form of PartialObjectMetadata, which metadata-only clients request. Any resource has
// it, custom resources included.

#include <string>

#include "api/codec/envelope.h"
#include "api/object.h"

namespace apiserver {

// The bare message, as an item of a list.
inline std::string partial_metadata_message(const api::Message& object) {
    api::meta::PartialObjectMetadata partial;
    *partial.mutable_metadata() = api::meta_of(object);
    return partial.SerializeAsString();
}

// The message in its envelope, as a response body or a watch event's object.
inline std::string partial_metadata_envelope(const api::Message& object,
                                             const std::string& version) {
    return api::encode_envelope_raw({"meta.k8s.io/" + version, "PartialObjectMetadata"},
                                    partial_metadata_message(object));
}

}  // namespace apiserver
