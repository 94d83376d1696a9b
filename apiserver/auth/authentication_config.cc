#include "apiserver/auth/authentication_config.h"

#include <fmt/ranges.h>

#include <boost/algorithm/string/trim.hpp>
#include <set>

#include "base/file.h"
#include "net/pki.h"

namespace apiserver {
namespace {

using kinds::Place;

constexpr int kMaxIssuers = 64;

std::vector<std::string> signing_algorithms() {
    return {"RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512"};
}

std::string bad_issuer_url(std::string_view url) {
    constexpr std::string_view kHttps = "https://";
    if (!url.starts_with(kHttps)) return "URL scheme must be https";
    const auto origin = url.substr(0, url.find('/', kHttps.size()));
    if (origin.find('@') != url.npos || url.find_first_of("?# ") != url.npos)
        return "URL must not contain a username, a query, a fragment or a space";
    return net::Endpoint::parse(origin) ? "" : "URL must have a valid host and port";
}

void validate_issuer_url(const std::string& url, const std::vector<std::string>& reserved,
                         const Place& at) {
    at.needs(url, bad_issuer_url);
    if (std::ranges::count(reserved, url) > 0)
        at.invalid(url, "must differ from --service-account-issuer");
}

void validate_issuer(const files::Issuer& issuer, const Place& at) {
    if (const std::string& url = issuer.discoveryurl(); !url.empty()) {
        (at / "discoveryURL").obeys(url, bad_issuer_url);
        if (url == issuer.url()) (at / "discoveryURL").invalid(url, "must be different from url");
    }
    if (issuer.audiences().empty()) (at / "audiences").required();
    for (int i = 0; i < issuer.audiences_size(); ++i)
        (at / "audiences")[i].needs(issuer.audiences(i));
    if (issuer.audiences_size() > 1 || !issuer.audiencematchpolicy().empty())
        (at / "audienceMatchPolicy").is_one_of(issuer.audiencematchpolicy(), {"MatchAny"});
    if (const auto& pem = issuer.certificateauthority();
        !pem.empty() && !net::parse_certificate(pem))
        (at / "certificateAuthority").invalid("<omitted>", "must contain PEM certificates");
    if (!issuer.egressselectortype().empty())
        (at / "egressSelectorType")
            .is_one_of(issuer.egressselectortype(), {"cluster", "controlplane"});
}

files::ClaimMappings mappings_from_flags(const OidcOptions& flags) {
    files::ClaimMappings out;
    std::string prefix = flags.username_prefix;
    if (prefix.empty() && flags.username_claim != "email") prefix = flags.issuer_url + "#";
    out.mutable_username()->set_claim(flags.username_claim);
    out.mutable_username()->set_prefix(prefix == "-" ? "" : prefix);
    out.mutable_groups()->set_claim(flags.groups_claim);
    out.mutable_groups()->set_prefix(flags.groups_prefix);
    return out;
}

}  // namespace

base::Result<AuthenticationConfig> AuthenticationConfig::parse(
    std::string_view text, const std::vector<std::string>& reserved) {
    files::AuthenticationConfiguration file;
    TRY_VOID(parse_config(text, config_versions("AuthenticationConfiguration"), &file));
    AuthenticationConfig out;
    out.algorithms = signing_algorithms();
    kinds::FieldErrors errors;
    const Place list("jwt", &errors);
    list.has_at_most(file.jwt(), kMaxIssuers);
    std::set<std::string> urls;
    for (int i = 0; i < file.jwt_size() && errors.empty(); ++i) {
        const files::Issuer& issuer = file.jwt(i).issuer();
        const Place at = list[i] / "issuer";
        validate_issuer_url(issuer.url(), reserved, at / "url");
        if (!urls.insert(issuer.url()).second) (at / "url").duplicate(issuer.url());
        validate_issuer(issuer, at);
        out.issuers.emplace_back(file.jwt(i), list[i]);
    }
    if (file.has_anonymous()) out.anonymous = file.anonymous();
    if (!file.anonymous().enabled() && !file.anonymous().conditions().empty())
        Place("anonymous.conditions", &errors).forbidden("requires enabled: true");
    TRY_VOID(first_error(errors));
    return out;
}

base::Result<AuthenticationConfig> AuthenticationConfig::from_flags(
    const OidcOptions& flags, const std::vector<std::string>& reserved) {
    kinds::FieldErrors errors;
    validate_issuer_url(flags.issuer_url, reserved, Place("--oidc-issuer-url", &errors));
    Place("--oidc-client-id", &errors).needs(flags.client_id);
    Place("--oidc-username-claim", &errors).needs(flags.username_claim);
    for (const auto& name : flags.signing_algorithms)
        if (std::ranges::count(signing_algorithms(), name) == 0)
            Place("--oidc-signing-algs", &errors)
                .invalid(name,
                         fmt::format("must be one of {}", fmt::join(signing_algorithms(), ", ")));
    files::Jwt jwt;
    jwt.mutable_issuer()->set_url(flags.issuer_url);
    jwt.mutable_issuer()->add_audiences(flags.client_id);
    if (!flags.ca_file.empty()) {
        const auto pem = base::read_file(flags.ca_file);
        if (!pem) return pem.error().with_context("--oidc-ca-file");
        if (!net::parse_certificate(*pem))
            Place("--oidc-ca-file", &errors)
                .invalid(flags.ca_file, "must contain PEM certificates");
        jwt.mutable_issuer()->set_certificateauthority(*pem);
    }
    *jwt.mutable_claimmappings() = mappings_from_flags(flags);
    for (const auto& pair : flags.required_claims) {
        const auto equals = pair.find('=');
        auto* rule = jwt.add_claimvalidationrules();
        rule->set_claim(boost::trim_copy(pair.substr(0, equals)));
        rule->set_requiredvalue(boost::trim_copy(pair.substr(equals + 1)));
        if (equals == pair.npos || rule->claim().empty())
            Place("--oidc-required-claim", &errors).invalid(pair, "must be name=value");
    }
    AuthenticationConfig out;
    out.algorithms = flags.signing_algorithms;
    out.issuers.emplace_back(std::move(jwt), Place("jwt", &errors));
    TRY_VOID(first_error(errors));
    return out;
}

}  // namespace apiserver
