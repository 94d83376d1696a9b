#pragma once
// The schemas of messages, for both versions of OpenAPI. Pure; one thread at a time.

#include <google/protobuf/descriptor.h>

#include <boost/json/object.hpp>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "api/scheme.h"

namespace api::openapi {

enum class Dialect { kV2, kV3 };

// k8s.io.api.core.v1.Pod → io.k8s.api.core.v1.Pod: what upstream calls a definition.
std::string schema_name(const google::protobuf::Descriptor* d);

// {"group","version","kind"} of an apiVersion and a kind.
boost::json::object gvk(std::string_view api_version, std::string_view kind);

// What an operation takes or answers: a message, or a custom resource's object or list.
struct TypeRef {
    const google::protobuf::Descriptor* message = nullptr;
    const ResourceInfo* resource = nullptr;
    bool list = false;

    explicit operator bool() const { return message != nullptr || resource != nullptr; }
};

using Messages = std::set<const google::protobuf::Descriptor*>;

// Collects the schemas of the custom resources that are referred to, and on request those of the
// messages.
class Schemas {
  public:
    explicit Schemas(Dialect dialect) : dialect_(dialect) {}

    // {"$ref":…} to the message's schema.
    boost::json::object reference(const google::protobuf::Descriptor* d);
    boost::json::object reference(const TypeRef& type);
    boost::json::object reference_to(std::string_view name) const;
    // Those that have been referred to.
    const Messages& messages() const { return seen_; }
    // Adds their schemas, and those of all that they refer to.
    void add_messages();
    // The schemas, by name. The collection has none after it.
    boost::json::object take();

  private:
    void add(const google::protobuf::Descriptor* d);
    void add_custom(const ResourceInfo& r);
    boost::json::object object_schema(const google::protobuf::Descriptor* d);
    void add_fields(const google::protobuf::Descriptor* d, boost::json::object* properties,
                    boost::json::array* required);
    boost::json::object property(const google::protobuf::FieldDescriptor* f);
    boost::json::object value_of(const google::protobuf::FieldDescriptor* f);

    Dialect dialect_;
    Messages seen_;
    std::vector<const google::protobuf::Descriptor*> pending_;  // seen, but not yet added
    std::map<std::string, boost::json::object> all_;
};

}  // namespace api::openapi
