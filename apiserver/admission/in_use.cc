// StorageObjectInUseProtection: claims, volumes and classes of attributes that are in use are not
// to vanish. Their controller takes the finalizers off again.

#include "api/util.h"
#include "apiserver/admission/plugin.h"

namespace apiserver {

base::Status protect_in_use(const Admitting& write) {
    const std::string_view kind = write.resource.kind;
    const char* finalizer = kind == "PersistentVolumeClaim" ? "kubernetes.io/pvc-protection"
                            : kind == "PersistentVolume"    ? "kubernetes.io/pv-protection"
                                                            : "kubernetes.io/vac-protection";
    if (!api::has_finalizer(*write.write.object, finalizer))
        *api::mutable_meta(write.write.object.get())->add_finalizers() = finalizer;
    return {};
}

}  // namespace apiserver
