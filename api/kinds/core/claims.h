#pragma once
// Rules that persistent volumes and their claims share. Pure.

#include <google/protobuf/repeated_ptr_field.h>

#include <string>

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class PersistentVolumeClaimSpec;
}

namespace kinds {

// As tables have it: "RWO,ROX".
std::string short_access_modes(const google::protobuf::RepeatedPtrField<std::string>& modes);
void check_access_modes(const google::protobuf::RepeatedPtrField<std::string>& modes,
                        const Place& at);
// Of a claim, or of a template of claims.
void check_claim_spec(const api::core::PersistentVolumeClaimSpec& spec, const Place& at);

}  // namespace kinds
