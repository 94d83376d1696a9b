#pragma once
// The bound on the decoded size of what is stored. The memory budget counts stored bytes, but the
// scheduler, the controllers and every other client hold objects decoded. Pure.

#include <string_view>

#include "api/budget.h"
#include "api/object.h"
#include "api/sections.h"

namespace apiserver {

// 413 if `object` is too large to store. `old` is null for a new object. An object that is stored
// above a limit already can still be changed, if it does not grow or through a subresource.
base::Status check_decoded_size(const api::ResourceInfo& resource, const api::Message& object,
                                const api::Message* old, std::string_view subresource);

// True only if a built-in object passes that check. It reads no section twice.
bool is_small(const api::Message& object, const api::Sections& sections, std::size_t stored_bytes);

}  // namespace apiserver
