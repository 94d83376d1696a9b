#pragma once
// How objects end: what holds them back, and what becomes of those that they own. Pure.

#include "api/client/client.h"

namespace apiserver {

// Marks `object`, a copy of `old`, as being deleted. It leaves the spec alone. Returns whether the
// kind has a grace period.
bool mark_deleted(const api::ResourceInfo& resource, const api::Message& old,
                  const api::DeleteOptions& options, std::chrono::system_clock::time_point now,
                  api::Message* object);

// Whether it is marked, and nothing holds it back any more.
bool is_due(const api::ResourceInfo& resource, const api::Message& object);

}  // namespace apiserver
