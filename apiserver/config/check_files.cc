#include "apiserver/config/check_files.h"

#include "apiserver/admission/config.h"
#include "apiserver/audit/policy.h"
#include "apiserver/auth/authentication_config.h"
#include "apiserver/auth/authorization_config.h"
#include "apiserver/external/webhook_client.h"
#include "base/file.h"

namespace apiserver {
namespace {

template <class Parse>
base::Status check_parses(const std::string& flag, const std::string& path, const Parse& parse) {
    if (path.empty()) return {};
    const auto text = base::read_file(path);
    if (!text) return text.error().with_context(flag);
    const auto parsed = parse(*text);
    return parsed ? base::Status() : parsed.error().with_context(flag + " " + path);
}

base::Status check_webhook_file(base::Loop& loop, const std::string& kind,
                                const std::string& path) {
    return check_parses("--" + kind + "-webhook-config-file", path,
                        [&](const auto&) { return WebhookClient::open(loop, path, nullptr); });
}

base::Status check_issuers_file(const std::string& text, const Egress& egress) {
    TRY(const auto config, AuthenticationConfig::parse(text, {}));
    for (const ClaimRules& rules : config.issuers)
        if (const auto& type = rules.issuer().egressselectortype();
            !type.empty() && !egress.names.contains(type))
            return base::invalid_argument(
                "issuer.egressSelectorType: --egress-selector-config-file does not define " + type);
    return {};
}

}  // namespace

base::Status check_config_files(const AuthenticationOptions& authentication,
                                const AuthorizationOptions& authorization,
                                const AdmissionOptions& admission, const audit::Options& audit,
                                const std::string& egress_file) {
    TRY(const Egress egress, Egress::read(egress_file));
    TRY_VOID(AdmissionConfig::read(admission));
    TRY_VOID(check_parses("--authentication-config", authentication.config_file,
                          [&](const auto& text) { return check_issuers_file(text, egress); }));
    if (!audit.path.empty() || !audit.webhook.kubeconfig.empty())
        TRY_VOID(check_parses("--audit-policy-file", audit.policy_file, audit::Policy::read));
    base::Loop loop("check");
    const auto check_webhooks = [&]() -> base::Status {
        TRY_VOID(
            check_webhook_file(loop, "authentication-token", authentication.webhook_kubeconfig));
        TRY_VOID(check_webhook_file(loop, "authorization", authorization.webhook_kubeconfig));
        if (!audit.policy_file.empty())
            TRY_VOID(check_webhook_file(loop, "audit", audit.webhook.kubeconfig));
        return check_parses(
            "--authorization-config", authorization.config_file,
            [&](const auto& text) { return check_authorization_config(loop, text); });
    };
    base::Status out;
    loop.post([&] {
        out = check_webhooks();
        loop.stop();
    });
    loop.run();
    return out;
}

}  // namespace apiserver
