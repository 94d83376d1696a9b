#include "controllers/housekeeping/storage_migration.h"

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/conditions.h"
#include "api/proto/storagemigration_v1.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "api/client/batch.h"
#include "controllers/custom_resources.h"

namespace controllers {
namespace {

using Migration = ::k8s::io::api::storagemigration::v1::StorageVersionMigration;
using Definition = api::apiextensions::CustomResourceDefinition;

// For a definition that was made together with its migration.
constexpr std::chrono::seconds kPatience{5};

bool has_ended(const Migration& migration) {
    return std::ranges::any_of(migration.status().conditions(), [](const auto& c) {
        return (c.type() == "Succeeded" || c.type() == "Failed") && c.status() == "True";
    });
}

// Another attempt would end in the same way.
bool is_refusal(const base::Error& error) {
    const int status = api::http_status(error);
    return status == 400 || status == 403 || status == 405 || status == 413 || status == 422;
}

class StorageMigration final : public api::Controller {
  public:
    StorageMigration(base::Loop& loop, std::shared_ptr<api::Client> client,
                     api::Informers& informers)
        : Controller("storage-version-migrator", loop, 1),
          client_(std::move(client)),
          migrations_(informers.of<Migration>()) {
        follow(informers.of<Definition>(), &custom_);
        watch_own(migrations_);
    }

  private:
    base::Task<void> reconcile(std::string name) override {
        auto migration = migrations_.get_as<Migration>(name);
        if (migration == nullptr || has_ended(*migration)) co_return base::Status();
        const auto* resource = find(migration->spec().resource());
        base::Status done = api::bad_request("resource does not exist in discovery");
        if (resource != nullptr) {
            CO_TRY(migration, co_await begin(migration, resource));
            done = co_await migrate(name, resource);
        } else if (api::wall_now() <
                   api::from_time(migration->metadata().creationtimestamp()) + kPatience) {
            queue().add_after(name, std::chrono::seconds(1));
            co_return base::Status();
        }
        if (!done && !is_refusal(done.error())) co_return done;
        auto next = api::copy(*migration);
        auto* all = next->mutable_status()->mutable_conditions();
        const std::string end = done ? "Succeeded" : "Failed";
        api::set_condition(all, "Running", "False", "MigrationCompleted", "Migration completed",
                           api::wall_now());
        api::set_condition(all, end, "True", "StorageVersionMigration" + end,
                           done ? "" : done.error().message, api::wall_now());
        CO_TRY_VOID(co_await client_->update_status<Migration>(std::move(next)));
        co_return base::Status();
    }

    const api::ResourceInfo* find(const api::meta::GroupResource& named) const {
        auto all = custom_.preferred();
        for (const auto& resource : api::all_resources())
            all.push_back(&resource);
        for (const auto* resource : all)
            if (resource->group == named.group() && resource->plural == named.resource() &&
                resource->has_verb("patch"))
                return resource;
        return nullptr;
    }

    base::Task<api::Ptr<Migration>> begin(api::Ptr<Migration> migration,
                                          const api::ResourceInfo* resource) {
        auto next = api::copy(*migration);
        auto* status = next->mutable_status();
        if (status->resourceversion().empty()) {
            api::ListOptions one;
            one.limit = 1;
            CO_TRY(const api::List first, co_await client_->list(*resource, "", one));
            status->set_resourceversion(first.resource_version);
        }
        api::set_condition(status->mutable_conditions(), "Running", "True", "MigrationRunning", "",
                           api::wall_now());
        co_return co_await client_->update_status<Migration>(std::move(next));
    }

    base::Task<void> migrate(std::string name, const api::ResourceInfo* resource) {
        if (resource->custom == nullptr) co_return co_await rewrite_all(resource);
        CO_TRY(auto crd, co_await client_->get<Definition>("", resource->qualified()));
        CO_TRY(crd, co_await patch_crd(api::copy(*crd), "MigrationRunning",
                                       "Migration " + name + " is running"));
        const auto done = co_await rewrite_all(resource);
        if (!done && !is_refusal(done.error())) co_return done;
        auto next = api::copy(*crd);
        if (!done) {
            CO_TRY_VOID(co_await patch_crd(next, "MigrationFailed", "The migration has failed"));
            co_return done;
        }
        next->mutable_status()->clear_storedversions();
        for (const auto& version : crd->spec().versions())
            if (version.storage()) next->mutable_status()->add_storedversions(version.name());
        CO_TRY_VOID(co_await patch_crd(
            next, "MigrationSucceeded",
            "The migration has succeeded and the stored versions have been updated"));
        co_return done;
    }

    // Writes the status of `crd` with the StorageMigrating condition. Conflict if the CRD has
    // changed since it was read, which starts the migration again.
    base::Task<api::Ptr<Definition>> patch_crd(std::shared_ptr<Definition> crd, std::string reason,
                                               std::string message) {
        auto* conditions = crd->mutable_status()->mutable_conditions();
        api::set_condition(conditions, "StorageMigrating",
                           reason == "MigrationRunning" ? "True" : "False", reason, message,
                           api::wall_now());
        for (auto& condition : *conditions)
            if (condition.type() == "StorageMigrating")
                condition.set_observedgeneration(crd->metadata().generation());
        boost::json::object patch;
        patch["metadata"].emplace_object()["resourceVersion"] = crd->metadata().resourceversion();
        patch["status"] = api::to_value(crd->status());
        CO_TRY(const auto written,
               co_await client_->patch(api::resource_of<Definition>(), "", crd->metadata().name(),
                                       api::PatchType::kMerge, api::json_text(patch), "status"));
        co_return api::as<Definition>(written);
    }

    base::Task<void> rewrite_all(const api::ResourceInfo* resource) {
        api::ListOptions page;
        page.limit = api::kWritesAtOnce;
        do {
            CO_TRY(const api::List list, co_await client_->list(*resource, "", page));
            std::vector<base::Task<void>> writes;
            for (const auto& object : list.items)
                writes.push_back(write_again(resource, object));
            const auto written = co_await api::run_all(std::move(writes));
            for (const auto& one : written)
                if (!one) co_return one;
            page.continue_token = list.continue_token;
        } while (!page.continue_token.empty());
        co_return base::Status();
    }

    // The API server writes nothing where the bytes would be the same.
    base::Task<void> write_again(const api::ResourceInfo* resource, api::ObjectPtr object) {
        const auto& m = api::meta_of(*object);
        const auto done = co_await client_->patch(*resource, m.namespace_(), m.name(),
                                                  api::PatchType::kMerge, "{}", "");
        if (!done && !api::is_not_found(done.error())) co_return done.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& migrations_;
    api::CustomResources custom_;
};

}  // namespace

std::unique_ptr<api::Controller> make_storage_migration(base::Loop& loop,
                                                        std::shared_ptr<api::Client> client,
                                                        api::Informers& informers) {
    return std::make_unique<StorageMigration>(loop, std::move(client), informers);
}

}  // namespace controllers
