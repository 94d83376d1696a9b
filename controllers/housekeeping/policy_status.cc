#include "controllers/housekeeping/policy_status.h"

#include "api/proto/admissionregistration_v1.pb.h"
#include "controllers/custom_resources.h"
#include "kinds/policy_types.h"

namespace controllers {
namespace {

using Policy = api::admissionregistration::ValidatingAdmissionPolicy;

class PolicyStatus final : public api::Controller {
  public:
    PolicyStatus(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers)
        : Controller("validatingadmissionpolicy-status-controller", loop, 1),
          client_(std::move(client)),
          policies_(informers.of<Policy>()) {
        follow(informers.of<api::apiextensions::CustomResourceDefinition>(), &custom_);
        watch_own(policies_);
    }

  private:
    base::Task<void> reconcile(std::string name) override {
        const auto policy = policies_.get_as<Policy>(name);
        if (policy == nullptr ||
            policy->status().observedgeneration() >= policy->metadata().generation())
            co_return base::Status();
        auto next = api::copy(*policy);
        *next->mutable_status()->mutable_typechecking() =
            kinds::check_types(*policy, [this](auto group, auto version, auto plural) {
                const auto* built_in = api::find_resource(group, version, plural);
                return built_in != nullptr ? built_in : custom_.find(group, version, plural);
            });
        next->mutable_status()->set_observedgeneration(policy->metadata().generation());
        CO_TRY_VOID(co_await client_->update_status<Policy>(std::move(next)));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& policies_;
    api::CustomResources custom_;
};

}  // namespace

std::unique_ptr<api::Controller> make_policy_status(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers) {
    return std::make_unique<PolicyStatus>(loop, std::move(client), informers);
}

}  // namespace controllers
