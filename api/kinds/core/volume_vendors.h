#pragma once
// Rules of volumes that one vendor's product or one protocol keeps; in pods. `at` is the field of
// the source. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class AzureDiskVolumeSource;
class CSIVolumeSource;
class FCVolumeSource;
class FlexVolumeSource;
class FlockerVolumeSource;
class ISCSIVolumeSource;
class QuobyteVolumeSource;
class StorageOSVolumeSource;
class Volume;
}  // namespace k8s::io::api::core::v1

namespace kinds {

// `volume`: the whole of it, with its name.
void check_iscsi(const api::core::Volume& volume, const Place& volume_at);
void check_azure_disk(const api::core::AzureDiskVolumeSource& v, const Place& at);
void check_flocker(const api::core::FlockerVolumeSource& v, const Place& at);
void check_fc(const api::core::FCVolumeSource& v, const Place& at);
void check_flex(const api::core::FlexVolumeSource& v, const Place& at);
void check_csi(const api::core::CSIVolumeSource& v, const Place& at);
void check_quobyte(const api::core::QuobyteVolumeSource& v, const Place& at);
void check_storage_os(const api::core::StorageOSVolumeSource& v, const Place& at);

}  // namespace kinds
