#pragma once
// Which metadata a write to the status subresource can change. For most kinds, and for all new and
// custom ones, it can change none: the permission to report a status must not allow removing a
// finalizer or changing what selectors match. The exceptions are upstream's. Pure.

#include <span>
#include <string_view>

#include "api/object.h"

namespace kinds {

// The fields of ObjectMeta, by JSON name, that such a write leaves as they are stored.
std::span<const std::string_view> kept_by_status(const api::ResourceInfo& resource);

// Copies those fields from `stored` to `written`.
void reset_status_metadata(const api::ResourceInfo& resource, const api::meta::ObjectMeta& stored,
                           api::meta::ObjectMeta* written);

}  // namespace kinds
