#pragma once
// A validated AuthenticationConfiguration, from its file or from the --oidc-* flags.

#include <optional>
#include <vector>

#include "apiserver/auth/claim_rules.h"
#include "apiserver/auth/options.h"

namespace apiserver {

struct AuthenticationConfig {
    std::vector<ClaimRules> issuers;
    std::vector<std::string> algorithms;  // all of them asymmetric
    std::optional<files::Anonymous> anonymous;

    // InvalidArgument names the field or the flag. `reserved`: the service account issuers.
    static base::Result<AuthenticationConfig> parse(std::string_view text,
                                                    const std::vector<std::string>& reserved);
    static base::Result<AuthenticationConfig> from_flags(const OidcOptions& flags,
                                                         const std::vector<std::string>& reserved);
};

}  // namespace apiserver
