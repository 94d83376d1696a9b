#pragma once
// Resources that CustomResourceDefinitions describe. To handlers, caches and clients they are what
// built-in ones are, a ResourceInfo; their objects are coxswain.api.CustomObject messages, whatever
// their kind. A table belongs to one loop; each component that knows of such resources has its own.

#include <boost/json/object.hpp>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "api/scheme.h"
#include "api/schema/structural/columns.h"
#include "api/schema/structural/merge_type.h"
#include "api/schema/structural/schema.h"

namespace api {

namespace apiextensions = ::k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1;

// What is derived from the schema of one version of a CRD. Immutable; any thread.
struct CompiledSchema {
    explicit CompiledSchema(const apiextensions::CustomResourceDefinitionVersion& version);

    // The process compiles equal schemas once, for as long as a result is held. Any thread.
    static std::shared_ptr<const CompiledSchema> of(
        const apiextensions::CustomResourceDefinitionVersion& version);

    std::shared_ptr<const structural::Schema> schema;
    structural::MergeType type;
};

// A version of a definition.
class CustomResource {
  public:
    // `index`: which of the definition's versions it is.
    CustomResource(const apiextensions::CustomResourceDefinition& definition, int index);
    CustomResource(const CustomResource&) = delete;
    CustomResource& operator=(const CustomResource&) = delete;

    const ResourceInfo& info() const { return info_; }
    // The newest definition that has this version.
    const apiextensions::CustomResourceDefinition& definition() const { return *definition_; }
    // The same, for other threads.
    const Ptr<apiextensions::CustomResourceDefinition>& shared_definition() const {
        return definition_;
    }
    const apiextensions::CustomResourceDefinitionVersion& version() const {
        return definition_->spec().versions(index_);
    }
    // All versions of the definition, this one among them.
    const std::vector<const CustomResource*>& versions() const { return versions_; }
    // The version that is stored.
    const CustomResource& stored() const;
    // What its users should be told: "example.com/v1beta1 Widget is deprecated; use …". "" while it
    // is not.
    std::string deprecation() const;

    // What follows from the version's schema and columns; made when it is first asked for, and
    // valid until the definition changes.
    const structural::Schema& schema() const;
    const structural::Columns& columns() const;
    const apply::Type& type() const;
    // False while schema() and type() may have to compile the schema.
    bool is_compiled() const { return compiled_ != nullptr; }

  private:
    friend class CustomResources;
    void set(const Ptr<apiextensions::CustomResourceDefinition>& definition, int index);
    const CompiledSchema& compiled() const;

    ResourceInfo info_;
    // The words that `info_` points to.
    std::vector<std::unique_ptr<const std::string>> words_;
    Ptr<apiextensions::CustomResourceDefinition> definition_;
    int index_ = 0;
    std::vector<const CustomResource*> versions_;
    mutable std::shared_ptr<const CompiledSchema> compiled_;
    mutable std::unique_ptr<const structural::Columns> columns_;
};

class CustomResources {
  public:
    // Takes the served versions of `definition` for those that it had before. A definition whose
    // names are not accepted (yet) has none.
    void set(const Ptr<apiextensions::CustomResourceDefinition>& definition);
    // `name` is the definition's: "certificates.cert-manager.io".
    void erase(std::string_view name);
    void clear() { definitions_.clear(); }

    // Null when there is none. What is answered stays valid as long as the table lives, also after
    // its definition is gone.
    const ResourceInfo* find(std::string_view group, std::string_view version,
                             std::string_view plural) const;
    // Of each definition the served versions, the preferred one first.
    std::vector<const ResourceInfo*> all() const;
    // Of each definition one: that which is stored, if it is served.
    std::vector<const ResourceInfo*> preferred() const;
    // The version that is stored, served or not. Null when there is no such definition.
    const ResourceInfo* stored(std::string_view name) const;

  private:
    // By all that their ResourceInfo says. Few are ever made, and none is freed: others hold them.
    std::map<std::string, std::unique_ptr<CustomResource>, std::less<>> known_;
    struct Versions {
        std::vector<const CustomResource*> served;
        const CustomResource* stored = nullptr;
    };
    // By the definition's name.
    std::map<std::string, Versions, std::less<>> definitions_;
};

// Whether a condition of the definition ("Established", "NamesAccepted", "Terminating") is true.
bool has_condition(const apiextensions::CustomResourceDefinition& definition,
                   std::string_view type);

// The order in which versions are preferred: v2 before v1 before v2beta1 before v1alpha1 before
// other words (upstream: apimachinery's version.CompareKubeAwareVersionStrings). True when `a`
// comes before `b`.
bool is_preferred_version(std::string_view a, std::string_view b);

// All fields of a custom object but kind, apiVersion and metadata.
boost::json::object custom_fields(const Message& object);
void set_custom_fields(Message* object, const boost::json::object& fields);

// `resource` is a custom one in these.
// What a client sent as its schema takes it: what that does not know is dropped, and its name goes
// to `dropped`. BadRequest for an embedded object whose metadata is none.
base::Status read_custom(const ResourceInfo& resource, Message* object, JsonProblems* dropped,
                         structural::Nulls nulls = structural::Nulls::kDrop);
// Fills in what its schema says.
void set_custom_defaults(const ResourceInfo& resource, Message* object);
// An object as it was stored at `revision` in the version `stored`, with what the definition has
// come to say since. If a webhook converts it, that must be the version of `resource`.
ObjectPtr complete_custom(const ResourceInfo& resource, ObjectPtr object, std::int64_t revision,
                          const CustomResource& stored);

}  // namespace api
