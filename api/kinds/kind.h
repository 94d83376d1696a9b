#pragma once
// What happens to objects of any kind when they are written: what all kinds have in common, above
// all metadata, around what the kind itself decides (kind_rules.h). Pure.

#include "api/kinds/kind_rules.h"

namespace kinds {

// What a client left out.
void set_defaults(const api::ResourceInfo& resource, api::Message* object);
// `object` has its name, or a generateName that is completed by then.
void prepare_create(const api::ResourceInfo& resource, api::Message* object);
void prepare_update(const api::ResourceInfo& resource, api::Message* object,
                    const api::Message& old, std::string_view subresource);
// `object` is as it is stored, `resource` that one, and `asked` what its writer asked for: another
// API group may want more of it.
FieldErrors validate_create(const api::ResourceInfo& resource, const api::Message& object,
                            const api::ResourceInfo& asked);
inline FieldErrors validate_create(const api::ResourceInfo& resource, const api::Message& object) {
    return validate_create(resource, object, resource);
}
FieldErrors validate_update(const api::ResourceInfo& resource, const api::Message& object,
                            const api::Message& old, std::string_view subresource,
                            const api::ResourceInfo& asked);
inline FieldErrors validate_update(const api::ResourceInfo& resource, const api::Message& object,
                                   const api::Message& old, std::string_view subresource) {
    return validate_update(resource, object, old, subresource, resource);
}

// "a", "[a, b]": outside of a Status that lists them.
std::string text_of(const FieldErrors& errors);

}  // namespace kinds
