#pragma once
// Objects as upstream's errors show them: JSON of the types that Go has of them inside, whose
// fields begin with capitals and are all there. Pure.

#include <string>

#include "api/object.h"
#include "api/kinds/place.h"

namespace kinds {

// {"Type":"Recreate","RollingUpdate":null}. Types of the metadata keep the API's names.
std::string go_json(const api::Message& message);

// Place::not_supported() of a whole object.
void not_supported(const api::Message& value, Place::Words allowed, const Place& at);

}  // namespace kinds
