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

// Of a PodSpec or a PersistentVolumeSpec: what the kubelet needs to read. The Secrets of a CSI
// controller are left out, because they give access to every volume of the storage system.
References references_of(const Message& spec);
// The same for a serialized one, which is not decoded. With a `name`, it is faster and may leave
// out the references to other names.
References references_of(const google::protobuf::Descriptor& type, std::string_view spec,
                         std::string_view name = {});

}  // namespace api
