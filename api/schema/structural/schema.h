#pragma once
// Schema: the structural OpenAPI v3 schema of one version of a CustomResourceDefinition, compiled
// once. It says what of an object is kept, what is filled in, and what is wrong with it, as
// apiextensions-apiserver does, in its words. Immutable after make(); any thread. Objects are those
// of the caller: nothing is kept of them.

#include <boost/json/object.hpp>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/status.h"

namespace k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1 {
class JSONSchemaProps;
}

namespace api::structural {

using Props = ::k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;
using FieldErrors = std::vector<FieldError>;

struct Node;

// What pruning does with a null where the schema has a type, and neither allows one nor has a
// default. One that an apply or admission put there stays, for validate() to refuse.
enum class Nulls { kDrop, kKeep };

class Schema {
  public:
    // Null `props`: nothing is dropped, filled in or checked. Null when the schema is not
    // structural: `errors`, where given, says why, with paths that begin with `path`. A rule that
    // does not compile (validate() of definitions refuses it) is told for each object that it is
    // for.
    static std::shared_ptr<const Schema> make(const Props* props, FieldErrors* errors = nullptr,
                                              std::string_view path = "openAPIV3Schema");
    ~Schema();

    // Drops unknown fields, and nulls that cannot stay; apiVersion, kind and metadata do, also in
    // embedded resources. `dropped`, where given, gets `unknown field "spec.foo"` for each, sorted.
    void prune(boost::json::object* object, std::vector<std::string>* dropped = nullptr,
               Nulls nulls = Nulls::kDrop) const;
    // Reads the metadata of embedded resources as ObjectMeta, which drops what that does not know
    // (`dropped` as above). BadRequest when it is none. Before validate().
    base::Status read_embedded(boost::json::object* object,
                               std::vector<std::string>* dropped = nullptr) const;
    // Sets defaults, also where the schema allows no null and there is one. Idempotent. It stops
    // when the defaults exceed a Budget. Such an object can be read, but is too large to store.
    void set_defaults(boost::json::object* object) const;

    // All that upstream checks of a custom object but its own metadata, its type and its scale:
    // values, embedded resources, duplicates in sets and keyed lists, x-kubernetes-validations.
    // With `old`, what an update leaves as it was may stay wrong. Errors are appended; rules are
    // not run when there are some (also from before) that make their result void.
    void validate(const boost::json::object& object, const boost::json::object* old,
                  FieldErrors* errors) const;
    // The same for a write to the status subresource: of the schema, only that of `status` counts.
    void validate_status(const boost::json::object& object, const boost::json::object& old,
                         FieldErrors* errors) const;
    // Whether an x-kubernetes-validations rule can read the spec.
    bool has_rules_on_spec() const;

    const Node& root() const { return *root_; }

  private:
    Schema();
    std::unique_ptr<const Node> root_;
    bool is_given_ = false;  // make() got props
};

// A schema as JSON for OpenAPI v3 documents, with apiVersion, kind and metadata described. One that
// is null or not structural allows any object. `metadata_ref` is where the document has ObjectMeta
// ("#/components/schemas/…"). Nothing is compiled.
boost::json::object openapi_v3(const Props* props, std::string_view metadata_ref);
// The same for v2, without what v2 cannot say.
boost::json::object openapi_v2(const Props* props, std::string_view metadata_ref);

}  // namespace api::structural
