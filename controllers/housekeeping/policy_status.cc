#include "controllers/housekeeping/policy_status.h"

#include "api/proto/admissionregistration_v1.pb.h"
#include "controllers/custom_resources.h"
#include "api/kinds/policy_types.h"
#include "controllers/patches.h"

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
        const auto checking =
            kinds::check_types(*policy, [this](auto group, auto version, auto plural) {
                const auto* built_in = api::find_resource(group, version, plural);
                return built_in != nullptr ? built_in : custom_.find(group, version, plural);
            });
        // An empty list is sent too, to replace the warnings that another manager has written.
        boost::json::object fields;
        auto& status = fields["status"].emplace_object();
        status["observedGeneration"] = policy->metadata().generation();
        auto& warnings = status["typeChecking"].emplace_object()["expressionWarnings"].emplace_array();
        for (const auto& warning : checking.expressionwarnings())
            warnings.push_back(api::to_value(warning));
        co_return co_await apply_if_unchanged(client_, api::resource_of<Policy>(), *policy,
                                              "validatingadmissionpolicy-status", std::move(fields),
                                              "status");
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
