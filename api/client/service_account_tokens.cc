#include "api/client/http_client.h"
#include "api/proto/authentication_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "base/clock.h"

namespace api {
namespace {

constexpr std::chrono::seconds kTokenLifetime = std::chrono::hours(1);

class ServiceAccountTokenSource final : public TokenSource {
  public:
    ServiceAccountTokenSource(std::shared_ptr<Client> client, std::string namespace_name,
                              std::string name)
        : client_(std::move(client)),
          namespace_(std::move(namespace_name)),
          name_(std::move(name)) {}

    base::Task<std::string> token() override {
        const auto now = base::steady_now();
        if (!token_.empty() && now < renew_at_) co_return token_;
        auto request = std::make_shared<authentication::TokenRequest>();
        request->mutable_spec()->set_expirationseconds(kTokenLifetime.count());
        ObjectPtr body = std::move(request);
        std::string subresource = "token";
        const auto issued =
            co_await client_->create_sub(resource_of<core::ServiceAccount>(), namespace_, name_,
                                         std::move(subresource), std::move(body));
        if (!issued)
            co_return service_unavailable("cannot get a token for the service account " +
                                          namespace_ + "/" + name_ + ": " + issued.error().message);
        token_ = as<authentication::TokenRequest>(**issued).status().token();
        renew_at_ = now + kTokenLifetime / 2;
        co_return token_;
    }

    void reset() override { token_.clear(); }

  private:
    std::shared_ptr<Client> client_;
    std::string namespace_;
    std::string name_;
    std::string token_;
    base::SteadyTime renew_at_;
};

}  // namespace

std::shared_ptr<TokenSource> service_account_tokens(std::shared_ptr<Client> client,
                                                    std::string namespace_name, std::string name) {
    return std::make_shared<ServiceAccountTokenSource>(std::move(client), std::move(namespace_name),
                                                       std::move(name));
}

}  // namespace api
