#pragma once
// HollowVolumes: a storage driver for hollow nodes: it makes, attaches and resizes the volumes that
// claims of the storage class `hollow` ask for, which are nothing but objects. The class is made,
// too, and is the default one where there is none yet. Lives on the given loop; the client belongs
// to the same loop.

#include <memory>

#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/client/controller.h"

namespace tools {

// Deletes that class, if it exists and is this driver's.
base::Task<void> remove_hollow_class(std::shared_ptr<api::Client> client);

class HollowVolumes final : public api::Controller {
  public:
    // kAll also provisions for the StorageClasses of all other drivers, in the zone of the node
    // that the scheduler has selected, unless the volume is ReadWriteMany.
    enum class Classes { kOwn, kAll };

    HollowVolumes(base::Loop& loop, std::shared_ptr<api::Client> client,
                  Classes classes = Classes::kOwn);

    void start() override;
    base::Awaitable<void> stop() override;

  private:
    base::Task<void> reconcile(std::string key) override;
    base::Awaitable<void> begin();
    base::Task<void> make_class();
    base::Task<void> attach(std::string name);
    base::Task<void> end_volume(std::string name);
    base::Task<void> resize(api::Ptr<api::core::PersistentVolumeClaim> claim);

    std::shared_ptr<api::Client> client_;
    const Classes classes_;
    api::Informers informers_;
    api::Informer& claims_;
    api::Informer& volumes_;
    api::Informer& attachments_;
};

}  // namespace tools
