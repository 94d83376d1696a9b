#pragma once
// How objects end: what holds them back, and what becomes of those that they own. Pure.

#include "client/client.h"

namespace apiserver {

struct Deletion {
    bool at_once = false;  // else it is marked, and waits for its grace or its finalizers
    // As it is marked. Null for what goes at once, unless its kind has a grace period: the response
    // then says that this is over.
    std::shared_ptr<api::Message> object;
};
Deletion plan_deletion(const api::ResourceInfo& resource, const api::Message& old,
                       const api::DeleteOptions& options,
                       std::chrono::system_clock::time_point now);

// Whether it is marked, and nothing holds it back any more.
bool is_due(const api::ResourceInfo& resource, const api::Message& object);

}  // namespace apiserver
