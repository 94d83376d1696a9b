#pragma once
// Which other objects a pod or a volume names, wherever in it that is. Pure.

#include <set>
#include <string>
#include <utility>

#include "api/object.h"

namespace api {

struct References {
    // (namespace, name); "" where it is that of the object itself.
    std::set<std::pair<std::string, std::string>> secrets;
    std::set<std::string> config_maps;
};

// Of a PodSpec or a PersistentVolumeSpec.
References references_of(const Message& spec);

}  // namespace api
