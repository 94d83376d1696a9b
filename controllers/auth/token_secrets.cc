#include "controllers/auth/token_secrets.h"

#include "api/names.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/service_account.h"
#include "api/status.h"
#include "api/util.h"
#include "controllers/own_informer.h"

namespace controllers {
namespace {

using api::core::Secret;
using api::core::ServiceAccount;

api::InformerOptions token_secrets() {
    api::InformerOptions out;
    out.field_selector = std::string("type=") + api::kTokenSecretType;
    return out;
}

class TokenSecrets final : public api::Controller {
  public:
    TokenSecrets(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                 base::JwsKey key, Authority& authority)
        : Controller("serviceaccount-token-controller", loop, 1),
          client_(client),
          accounts_(informers.of<ServiceAccount>()),
          secrets_(loop, client, api::resource_of<Secret>(), token_secrets()),
          key_(std::move(key)),
          authority_(authority),
          listener_(authority.listen([this] {
              for (const auto& secret : secrets_.list())
                  queue().add(api::key_of(*secret));
          })) {
        watch_own(secrets_);
        accounts_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const auto& m = api::meta_of(now ? *now : *before);
            for (const auto& secret : secrets_.in_namespace(m.namespace_()))
                if (api::annotation(*secret, api::kAccountNameAnnotation) == m.name())
                    queue().add(api::key_of(*secret));
        });
    }

    void start() override {
        secrets_.start();
        Controller::start();
    }
    base::Awaitable<void> stop() override {
        co_await Controller::stop();
        co_await secrets_.stop();
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        if (wait_for(secrets_, queue(), key)) co_return base::Status();
        const auto secret = secrets_.get_as<Secret>(key);
        if (secret == nullptr) co_return co_await forget(key);
        if (secret->type() != api::kTokenSecretType || api::is_deleting(*secret))
            co_return base::Status();
        const std::string name(api::annotation(*secret, api::kAccountNameAnnotation));
        const std::string uid(api::annotation(*secret, api::kAccountUidAnnotation));
        if (name.empty()) co_return base::Status();
        const std::string ns = secret->metadata().namespace_();
        auto account = accounts_.get_as<ServiceAccount>(api::key_of(ns, name));
        const bool may_exist = api::bad_dns1123_subdomain(name).empty();
        if (may_exist && (!account || (!uid.empty() && account->metadata().uid() != uid))) {
            // The informer may be behind: a secret is not deleted for that.
            auto found = co_await client_->get<ServiceAccount>(ns, name);
            if (!found && !api::is_not_found(found.error())) co_return found.error();
            account = found ? *found : nullptr;
        }
        if (account == nullptr || (!uid.empty() && account->metadata().uid() != uid)) {
            co_return co_await client_->remove_exactly(*secret);
        }
        co_return co_await fill(secret, account);
    }

    base::Task<void> fill(api::Ptr<Secret> secret, api::Ptr<ServiceAccount> account) {
        auto next = api::copy(*secret);
        auto& data = *next->mutable_data();
        if (!authority_.pem().empty()) data["ca.crt"] = authority_.pem();
        if (data["namespace"].empty()) data["namespace"] = account->metadata().namespace_();
        if (data["token"].empty()) {
            CO_TRY(data["token"], api::sign_token(key_, api::legacy_claims(*account, *secret)));
        }
        auto& annotations = *next->mutable_metadata()->mutable_annotations();
        annotations[api::kAccountUidAnnotation] = account->metadata().uid();
        if (api::same(*next, *secret)) co_return base::Status();
        CO_TRY_VOID(co_await client_->update<Secret>(std::move(next)));
        co_return base::Status();
    }

    // Accounts no longer name a secret that is gone.
    base::Task<void> forget(std::string key) {
        const auto secret = api::split_key(key);
        const auto accounts = accounts_.in_namespace(secret.namespace_name);
        for (const auto& object : accounts) {
            auto account = api::copy(*api::as<ServiceAccount>(object));
            auto* names = account->mutable_secrets();
            const auto end = std::remove_if(names->begin(), names->end(), [&](const auto& ref) {
                return ref.name() == secret.name;
            });
            if (end == names->end()) continue;
            names->erase(end, names->end());
            CO_TRY_VOID(co_await client_->update<ServiceAccount>(std::move(account)));
        }
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& accounts_;
    api::Informer secrets_;
    base::JwsKey key_;
    const Authority& authority_;
    Authority::Listener listener_;
};

}  // namespace

std::unique_ptr<api::Controller> make_token_secrets(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers, base::JwsKey key,
                                                    Authority& authority) {
    return std::make_unique<TokenSecrets>(loop, std::move(client), informers, std::move(key),
                                          authority);
}

}  // namespace controllers
