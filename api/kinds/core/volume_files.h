#pragma once
// Rules of volumes that the kubelet fills with files: of secrets, config maps, a pod's own fields,
// tokens and certificates, or several of them. Pure.

#include <google/protobuf/repeated_ptr_field.h>

#include "api/v1.h"
#include "api/kinds/core/containers.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class DownwardAPIVolumeFile;
class KeyToPath;
class ProjectedVolumeSource;
}  // namespace k8s::io::api::core::v1

namespace kinds {

void check_items(const google::protobuf::RepeatedPtrField<api::core::KeyToPath>& items,
                 const Place& at);
// `at`: the field that has them as items.
void check_downward_files(
    const google::protobuf::RepeatedPtrField<api::core::DownwardAPIVolumeFile>& items,
    const Place& at);
void check_projected(const api::core::ProjectedVolumeSource& volume, const Place& at);

}  // namespace kinds
