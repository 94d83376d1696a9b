#include "controllers/auth/bootstrap_tokens.h"

#include "api/bootstrap_token.h"
#include "api/status.h"
#include "api/util.h"
#include "base/jws.h"
#include "controllers/own_informer.h"

namespace controllers {
namespace {

using api::core::ConfigMap;
using api::core::Secret;

constexpr const char* kInfo = "cluster-info";
constexpr const char* kKubeconfig = "kubeconfig";
constexpr std::string_view kSignature = "jws-kubeconfig-";

// Without the text that is signed, which stands beside it.
base::Result<std::string> signature(const std::string& id, const std::string& secret,
                                    const std::string& text) {
    TRY(const auto key, base::JwsKey::open("HS256", secret, ""));
    TRY(const std::string whole,
        base::make_jws(key, R"({"alg":"HS256","kid":")" + id + R"("})", text));
    return whole.substr(0, whole.find('.')) + ".." + whole.substr(whole.rfind('.') + 1);
}

api::InformerOptions only(const char* ns, const char* fields) {
    api::InformerOptions out;
    out.namespace_name = ns;
    out.field_selector = fields;
    return out;
}

class BootstrapTokens final : public api::Controller {
  public:
    BootstrapTokens(base::Loop& loop, std::shared_ptr<api::Client> client,
                    std::shared_ptr<api::Client> cleaner, bool signs)
        : Controller("bootstrap-tokens", loop, 1),
          client_(client),
          cleaner_(std::move(cleaner)),
          signs_(signs),
          infos_(loop, client, api::resource_of<ConfigMap>(),
                 only("kube-public", "metadata.name=cluster-info")),
          tokens_(loop, client, api::resource_of<Secret>(),
                  only("kube-system", "type=bootstrap.kubernetes.io/token")) {
        infos_.on_change([this](const auto&, const auto&) { queue().add(kInfo); });
        tokens_.on_change([this](const auto&, const auto& now) {
            queue().add(kInfo);
            if (now != nullptr) queue().add(api::key_of(*now));
        });
    }

    void start() override {
        infos_.start();
        tokens_.start();
        Controller::start();
    }
    base::Awaitable<void> stop() override {
        co_await Controller::stop();
        co_await infos_.stop();
        co_await tokens_.stop();
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        if (wait_for(infos_, queue(), key) || wait_for(tokens_, queue(), key))
            co_return base::Status();
        if (key == kInfo ? !signs_ : cleaner_ == nullptr) co_return base::Status();
        if (key == kInfo) co_return co_await sign();
        co_return co_await end(key);
    }

    base::Task<void> sign() {
        const auto info = infos_.get_as<ConfigMap>(api::key_of("kube-public", kInfo));
        if (info == nullptr || !info->data().contains(kKubeconfig)) co_return base::Status();
        const auto wanted =
            signed_info(*info, api::Informer::all_as<Secret>(tokens_.list()), api::wall_now());
        const std::map<std::string, std::string> known(info->data().begin(), info->data().end());
        if (wanted == known) co_return base::Status();
        auto next = api::copy(*info);
        next->clear_data();
        for (const auto& [name, text] : wanted)
            (*next->mutable_data())[name] = text;
        CO_TRY_VOID(co_await client_->update<ConfigMap>(std::move(next)));
        co_return base::Status();
    }

    base::Task<void> end(std::string key) {
        const auto token = tokens_.get_as<Secret>(key);
        const auto at = token == nullptr ? std::nullopt : api::bootstrap_token_end(*token);
        if (!at) co_return base::Status();
        const auto left = std::chrono::ceil<base::Millis>(*at - api::wall_now());
        if (left > base::Millis(0)) {
            queue().add_after(key, left);
            co_return base::Status();
        }
        const auto gone = co_await cleaner_->remove_exactly(*token);
        if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    std::shared_ptr<api::Client> cleaner_;
    const bool signs_;
    api::Informer infos_;
    api::Informer tokens_;
};

}  // namespace

std::map<std::string, std::string> signed_info(const ConfigMap& info,
                                               const std::vector<api::Ptr<Secret>>& all,
                                               WallTime now) {
    std::map<std::string, std::string> out;
    for (const auto& [name, text] : info.data())
        if (!name.starts_with(kSignature)) out[name] = text;
    for (const auto& secret : all) {
        const auto token = api::read_bootstrap_token(*secret, now);
        if (!token || !token->signs) continue;
        if (auto made = signature(token->id, token->secret, out[kKubeconfig]))
            out[std::string(kSignature) + token->id] = std::move(*made);
    }
    return out;
}

std::unique_ptr<api::Controller> make_bootstrap_tokens(base::Loop& loop,
                                                       std::shared_ptr<api::Client> client,
                                                       std::shared_ptr<api::Client> cleaner,
                                                       bool signs) {
    return std::make_unique<BootstrapTokens>(loop, std::move(client), std::move(cleaner), signs);
}

}  // namespace controllers
