#include "controllers/controller_accounts.h"

#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "controllers/uncached.h"

namespace controllers {
namespace {

using api::core::ServiceAccount;

class ControllerAccounts final : public api::Controller {
  public:
    ControllerAccounts(base::Loop& loop, std::shared_ptr<api::Client> client,
                       api::Informers& informers, std::set<std::string> names)
        : Controller("controller-accounts", loop, 8),
          client_(std::move(client)),
          accounts_(informers.of<ServiceAccount>()),
          names_(std::move(names)) {
        for (const auto& name : names_)
            queue().add(name);
        accounts_.on_change([this](const auto& before, const auto& now) {
            if (now == nullptr && names_.contains(api::meta_of(*before).name()))
                queue().add(api::meta_of(*before).name());
        });
    }

  private:
    base::Task<void> reconcile(std::string name) override {
        if (accounts_.get(api::key_of("kube-system", name)) != nullptr) co_return base::Status();
        auto account = std::make_shared<ServiceAccount>();
        account->mutable_metadata()->set_namespace_("kube-system");
        account->mutable_metadata()->set_name(name);
        recheck_uncached(queue(), name);
        const auto created = co_await client_->create<ServiceAccount>(std::move(account));
        if (!created && !api::is_already_exists(created.error())) co_return created.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& accounts_;
    const std::set<std::string> names_;
};

}  // namespace

std::unique_ptr<api::Controller> make_controller_accounts(base::Loop& loop,
                                                          std::shared_ptr<api::Client> client,
                                                          api::Informers& informers,
                                                          std::set<std::string> names) {
    return std::make_unique<ControllerAccounts>(loop, std::move(client), informers,
                                                std::move(names));
}

}  // namespace controllers
