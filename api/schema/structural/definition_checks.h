#pragma once
// The parts of validate() of definitions, a file each. Each appends what it finds, with paths that
// begin with `path`. Pure.

#include <string>

#include "api/proto/apiextensions_v1.pb.h"
#include "api/schema/structural/definition.h"
#include "api/schema/structural/node.h"

namespace api::structural {

namespace crd = ::k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1;

// What was wrong in the stored definition already and may stay so.
struct Leniency {
    bool any_review_version = false;  // conversion.webhook.conversionReviewVersions
    bool any_ca_bundle = false;
    bool non_atomic_sets = false;
    bool loose_map_keys = false;  // keys of lists that are neither required nor have a default
    bool costly_rules = false;    // each alone; all together may not cost too much
};

// The path of a property's schema. It is cut, because every schema below would copy a long one.
std::string property_path(const std::string& path, std::string_view name);

// Upstream's spec.validation: a version's schema, or that of all. `status`: it has the subresource.
void check_schema(const Props& schema, bool status, const Leniency& leniency,
                  const std::string& path, FieldErrors* errors);
// Defaults must be valid by the schema that they stand in.
void check_default_values(const Node& node, const std::string& path, FieldErrors* errors);

void check_conversion(const crd::CustomResourceConversion& conversion, const Leniency& leniency,
                      const std::string& path, FieldErrors* errors);
// Whether any of the API's versions of ConversionReview is among them.
bool has_review_version(const crd::CustomResourceConversion& conversion);
// Whether it is one or more certificates in PEM.
bool is_ca_bundle(std::string_view pem);

// Calls `visit(schema)` for the schema and all within it, until it answers true; then true.
template <class Visit>
bool any_schema(const Props& schema, const Visit& visit) {
    if (visit(schema)) return true;
    const auto any_of = [&](const auto& list) {
        for (const auto& s : list)
            if (any_schema(s, visit)) return true;
        return false;
    };
    for (const auto& [name, property] : schema.properties())
        if (any_schema(property, visit)) return true;
    if (schema.items().has_schema() && any_schema(schema.items().schema(), visit)) return true;
    if (schema.additionalproperties().has_schema() &&
        any_schema(schema.additionalproperties().schema(), visit))
        return true;
    if (schema.has_not_() && any_schema(schema.not_(), visit)) return true;
    return any_of(schema.allof()) || any_of(schema.anyof()) || any_of(schema.oneof());
}

// For Leniency.
bool has_non_atomic_set(const Props& schema);
bool has_loose_map_keys(const Props& schema);

}  // namespace api::structural
