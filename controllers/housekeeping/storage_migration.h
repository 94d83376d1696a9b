#pragma once
// Carries out StorageVersionMigrations: each object of a resource is written again, so that it lies
// in the version that is stored now. A definition's storedVersions then name that one alone, and
// older versions may be taken out of it.

#include <memory>

#include "api/client/controller.h"

namespace controllers {

std::unique_ptr<api::Controller> make_storage_migration(base::Loop& loop,
                                                        std::shared_ptr<api::Client> client,
                                                        api::Informers& informers);

}  // namespace controllers
