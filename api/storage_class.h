#pragma once
// Which class of storage something is of. Pure.

#include <string>

#include "api/object.h"

namespace api {

// From before there was a field for it. Published manifests still use it, and it goes first.
inline constexpr const char* kStorageClassKey = "volume.beta.kubernetes.io/storage-class";

// Of a PersistentVolume or a claim; "" for none.
template <class T>
std::string storage_class_of(const T& object) {
    return std::string(annotation(object, kStorageClassKey, object.spec().storageclassname()));
}

}  // namespace api
