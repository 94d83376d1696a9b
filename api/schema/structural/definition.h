#pragma once
// What holds for CustomResourceDefinitions themselves: defaults and validation, as upstream's
// apiextensions.k8s.io/v1. Pure; any thread.

#include <string>
#include <vector>

#include "api/status.h"
#include "api/schema/structural/schema.h"

namespace k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1 {
class CustomResourceDefinition;
class CustomResourceDefinitionVersion;
}  // namespace k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1

namespace api::structural {

using Definition =
    ::k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
using Version = ::k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1::
    CustomResourceDefinitionVersion;

// Names that follow from the kind, the conversion strategy, the port of a conversion webhook.
void set_defaults(Definition* definition);

// Whether the certificates by which its conversion webhook is known can be read; also when it has
// none.
bool has_right_ca_bundle(const Definition& definition);

// Adds the storage version to status.storedVersions, which only ever grows by itself. For every
// write of the spec, before validate().
void record_stored_version(Definition* definition);

// Appends what is wrong with the spec, the status and the name; the rest of the metadata is the
// business of who stores the object. `old` is what an update replaces, else null: some of what it
// had wrong already may stay, and what must not change is compared. Paths are upstream's: what all
// versions have alike is told as spec.validation, spec.subresources, ….
void validate(const Definition& definition, const Definition* old, FieldErrors* errors);
// For a write to /status. As upstream, it does not check status.storedVersions.
void validate_status(const Definition& definition, FieldErrors* errors);

// Groups of Kubernetes itself (*.k8s.io, *.kubernetes.io) need an approval, or a word that there is
// none, in this annotation.
inline constexpr const char* kApproved = "api-approved.kubernetes.io";
struct Approval {
    std::string reason;  // "ApprovedAnnotation", "MissingAnnotation", …; "" for other groups
    std::string message;
};
Approval approval_of(const Definition& definition);

// For the client that writes it: formats that are not checked, sets of what is no scalar. Of an
// update, only what `old` does not have.
std::vector<std::string> warnings(const Definition& definition, const Definition* old);

}  // namespace api::structural
