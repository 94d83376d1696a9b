#pragma once
// Whose an object's fields are: keeps metadata.managedFields as objects are written, and carries
// out server-side apply (api/schema/apply). Pure but for the clock.

#include <boost/json/value.hpp>
#include <memory>
#include <string>
#include <string_view>

#include "api/budget.h"
#include "api/object.h"
#include "apiserver/registry/registry.h"

namespace apiserver {

// What a User-Agent says of a manager: what stands before its '/', printable, at most 128 bytes.
std::string manager_of_agent(std::string_view user_agent);

using ManagedFields = google::protobuf::RepeatedPtrField<api::meta::ManagedFieldsEntry>;

// A new object is its writer's as a whole; what server-side apply has made of it stays. `object`
// may be in another version than `asked`.
void own_created(const api::ResourceInfo& asked, const WriteContext& context, api::Message* object);

// The writer of `object`, which will stand where `old` did, takes over what it adds and changes.
// `sent`: the managedFields that came with it. Those of server-side apply stay; a client's count
// when they differ from those of `old` and are valid; `[{}]` ends the tracking until the next
// apply. Both objects are in the stored version.
void own_changed(const api::ResourceInfo& asked, const WriteContext& context,
                 std::string_view subresource, const api::Message& old, ManagedFields sent,
                 api::Message* object);

// A configuration that is applied, as YAML or JSON has it.
struct Configuration {
    boost::json::value value;
    std::string manager;
    bool force = false;
    api::Budget budget;  // for the result
};
// `live` with the configuration in it, managedFields and all; null: a new object. In the version
// that is asked for. Conflict when others own what would change; BadRequest for a configuration
// that is not of this kind.
base::Result<std::unique_ptr<api::Message>> apply_configuration(const api::ResourceInfo& asked,
                                                                std::string_view subresource,
                                                                const api::Message* live,
                                                                const Configuration& configuration);

// Gives `object` the times that its managedFields had in `old`, where they differ in nothing else:
// that somebody applied the same again is no change.
bool take_times(const api::Message& old, api::Message* object);

// As upstream, the entries of the scale subresource have no time.
void drop_scale_times(api::Message* object);

}  // namespace apiserver
