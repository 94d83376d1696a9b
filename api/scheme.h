#pragma once
// Resources: what Kubernetes calls them, how they are addressed, where they are
// stored, and which message they are. One constant table (api/resources.inc); any thread.

#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

namespace google::protobuf {
class Descriptor;
class Message;
}  // namespace google::protobuf

namespace api {

// The version of Kubernetes whose API this is.
inline constexpr const char* kKubernetesVersion = "v1.37.0";

class CustomResource;

struct Subresource {
    std::string_view name;
    std::string_view group_version;  // of its kind where that is another than the resource's
                                     // ("policy/v1"); else ""
    std::string_view kind;
    std::vector<std::string_view> verbs;
};

// The message of all objects that CustomResourceDefinitions describe.
inline constexpr std::string_view kCustomObject = "coxswain.api.CustomObject";

struct ResourceInfo {
    std::string_view group;  // "" is the legacy core group
    std::string_view version;
    std::string_view kind;
    std::string_view plural;
    std::string_view singular;
    std::vector<std::string_view> short_names;
    std::vector<std::string_view> categories;
    bool namespaced = false;
    std::vector<std::string_view> verbs;
    std::vector<Subresource> subresources;
    std::string_view storage_prefix;   // "/registry/pods"; "" for what is not stored
    std::string_view storage_version;  // "apps/v1": what is encoded in the store
    std::string_view storage_version_hash;
    std::string_view message_name;
    // Null for built-in ones; else what its CustomResourceDefinition says
    // (api/schema/custom_resource.h).
    const CustomResource* custom = nullptr;
    std::string_view own_list_kind;  // "" unless a definition names it
    // These three change with the definition, on the loop that its table belongs to.
    std::int64_t generation = 0;
    // Only a webhook can tell a version of it from another one.
    bool converted_by_webhook = false;
    // What was written at this revision or later is stored as JSON, has all defaults and nothing to
    // prune.
    std::int64_t complete_since = std::numeric_limits<std::int64_t>::max();

    // "apps/v1", "v1".
    std::string api_version() const;
    // "PodList".
    std::string list_kind() const;
    // "deployments.apps", "pods": how errors name it.
    std::string qualified() const;
    // A message of its own gives it a protobuf form, strategic merging and a schema.
    bool has_own_message() const { return message_name != kCustomObject; }
    bool has_verb(std::string_view verb) const;
    // Null when there is none.
    const Subresource* subresource(std::string_view name) const;
    // An empty object of its message, for New() and its descriptor.
    const google::protobuf::Message& prototype() const;
    // "/registry/pods/ns/name"; without a name, the prefix of a namespace's or of all objects, with
    // '/' at its end.
    std::string storage_key(std::string_view namespace_name, std::string_view name) const;
};

struct ApiVersionParts {
    std::string_view group;  // "" is the legacy core group
    std::string_view version;
};
// Splits "apps/v1" or "v1" at the first slash, and validates nothing. The parts are views into
// `api_version`.
ApiVersionParts split_api_version(std::string_view api_version);

// In the order of discovery documents.
const std::vector<ResourceInfo>& all_resources();
// Null when there is none.
const ResourceInfo* find_resource(std::string_view group, std::string_view version,
                                  std::string_view plural);
const ResourceInfo* find_kind(std::string_view api_version, std::string_view kind);
// The resource whose objects are this message; it must be one.
const ResourceInfo& resource_of(const google::protobuf::Descriptor* descriptor);

template <class T>
const ResourceInfo& resource_of() {
    static const ResourceInfo& resource = resource_of(T::descriptor());
    return resource;
}

// A new empty message by its full Protobuf name or by a kind ("policy/v1", "Eviction"); null when
// there is none.
google::protobuf::Message* new_message(std::string_view full_name);
// "k8s.io.api.policy.v1.Eviction" for ("policy/v1", "Eviction"); meta kinds (DeleteOptions, Status,
// …) stand in every group version. "" when there is none.
std::string message_name_of(std::string_view api_version, std::string_view kind);

}  // namespace api
