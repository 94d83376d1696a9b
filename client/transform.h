#pragma once
// Transform: what an informer does to each object before it caches it or shows it to handlers,
// usually to drop fields that no reader needs. Any thread.

#include <functional>
#include <memory>

#include "api/object.h"

namespace api {

// Never returns null, and keeps the type, namespace, name, UID and resourceVersion.
using Transform = std::function<ObjectPtr(ObjectPtr)>;

// A transform that applies `edit` in place if it holds the only reference to an object from
// share_unaliased(), and to a copy otherwise.
Transform editing(std::function<void(Message*)> edit);

// Shares a newly decoded object. Nobody may keep a weak or raw pointer to it before it has been
// transformed.
ObjectPtr share_unaliased(std::unique_ptr<Message> object);

// Empties a repeated field and frees its elements, which Clear() would keep for reuse.
template <class Repeated>
void free_all(Repeated* field) {
    Repeated().Swap(field);
}

// An update without managedFields leaves the stored ones in effect, so the object stays writable.
void drop_managed_fields(Message* object);

}  // namespace api
