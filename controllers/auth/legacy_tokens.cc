#include "controllers/auth/legacy_tokens.h"

#include "api/codec/scalars.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/references.h"
#include "api/service_account.h"
#include "api/status.h"
#include "controllers/patches.h"

namespace controllers {
namespace {

using api::day_of;
using api::core::Secret;
using api::core::ServiceAccount;
using SecretNames = decltype(api::References::secrets);

constexpr std::chrono::days kPeriod{365};
constexpr std::int64_t kPageSize = 500;

bool is_day(std::string_view text) {
    return api::codec::parse_rfc3339(std::string(text) + "T00:00:00Z", false).has_value();
}

class LegacyTokens final : public api::Controller {
  public:
    LegacyTokens(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                 std::function<WallTime()> clock)
        : Controller("legacy-token-cleaner", loop, 1),
          client_(std::move(client)),
          accounts_(informers.of<ServiceAccount>()),
          secrets_(informers.of<Secret>()),
          lister_(informers.client()),
          clock_(std::move(clock)) {
        queue().add("all");
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        const auto tracking = co_await client_->get<api::core::ConfigMap>(
            "kube-system", api::kTokenTrackingConfigMap);
        if (!tracking && !api::is_not_found(tracking.error())) co_return tracking.error();
        base::Status out;
        if (tracking && (*tracking)->data().contains("since") &&
            is_long_ago((*tracking)->data().at("since"))) {
            for (const auto& secret : api::Informer::all_as<Secret>(secrets_.list())) {
                if (secret->type() != api::kTokenSecretType || !is_forgotten(*secret)) continue;
                // One Secret that cannot be written must not keep the others valid.
                const auto retired = co_await retire(secret);
                if (!retired) out = retired.error().with_context("Secret " + api::key_of(*secret));
            }
        }
        mounted_.clear();
        queue().add_after(key, std::chrono::days(1));
        co_return out;
    }

    // False for what is no day.
    bool is_long_ago(std::string_view day) const {
        return is_day(day) && day < day_of(clock_() - kPeriod);
    }

    bool is_forgotten(const Secret& secret) const {
        const auto& m = secret.metadata();
        const std::string made = day_of(api::from_time(m.creationtimestamp()));
        const auto account = accounts_.get_as<ServiceAccount>(
            api::key_of(m.namespace_(), api::annotation(secret, api::kAccountNameAnnotation)));
        const auto uid = api::annotation(secret, api::kAccountUidAnnotation);
        if (account == nullptr || api::is_deleting(secret) ||
            (!uid.empty() && uid != account->metadata().uid()))
            return false;
        // What people have made is not listed in its account.
        return is_long_ago(made) && is_long_ago(api::label(secret, api::kLastUsedLabel, made)) &&
               std::ranges::any_of(account->secrets(),
                                   [&](const auto& one) { return one.name() == m.name(); });
    }

    // Cached pods lack their references to Secrets, so this lists those of the namespace.
    base::Task<bool> is_mounted(api::Ptr<Secret> secret) {
        const std::string ns = secret->metadata().namespace_();
        if (!mounted_.contains(ns)) {
            SecretNames names;
            api::ListOptions options;
            options.limit = kPageSize;
            do {
                CO_TRY(const auto page,
                       co_await lister_->list(api::resource_of<api::core::Pod>(), ns, options));
                for (const auto& pod : page.items)
                    names.merge(api::references_of(api::as<api::core::Pod>(*pod).spec()).secrets);
                options.continue_token = page.continue_token;
            } while (!options.continue_token.empty());
            mounted_[ns] = std::move(names);
        }
        co_return mounted_[ns].contains({"", secret->metadata().name()});
    }

    base::Task<void> retire(api::Ptr<Secret> secret) {
        CO_TRY(const bool mounted, co_await is_mounted(secret));
        if (mounted) co_return base::Status();
        const auto& m = secret->metadata();
        if (!is_day(api::label(*secret, api::kInvalidSinceLabel))) {
            boost::json::object patch;
            patch["metadata"].emplace_object()["labels"].emplace_object()[api::kInvalidSinceLabel] =
                day_of(clock_());
            CO_TRY_VOID(co_await patch_if_unchanged(client_, secrets_.resource(), *secret,
                                                    std::move(patch), std::string()));
        } else if (is_long_ago(api::label(*secret, api::kInvalidSinceLabel))) {
            api::DeleteOptions options;
            options.resource_version = m.resourceversion();
            CO_TRY_VOID(
                co_await client_->remove<Secret>(m.namespace_(), m.name(), std::move(options)));
        }
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& accounts_;
    api::Informer& secrets_;
    std::shared_ptr<api::Client> lister_;  // the informers' client, which may list pods
    // During one pass: by namespace, the Secrets that its pods refer to.
    std::map<std::string, SecretNames> mounted_;
    std::function<WallTime()> clock_;
};

}  // namespace

std::unique_ptr<api::Controller> make_legacy_tokens(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    std::function<WallTime()> clock) {
    return std::make_unique<LegacyTokens>(loop, std::move(client), informers, std::move(clock));
}

}  // namespace controllers
