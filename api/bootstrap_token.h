#pragma once
// Tokens by which new nodes join: "ID.SECRET", each kept in a secret of kube-system. Pure but for
// make_bootstrap_token(). Source: kubernetes.io, "Authenticating with Bootstrap Tokens".

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "api/proto/core_v1_config.pb.h"

namespace api {

inline constexpr const char* kBootstrapTokenType = "bootstrap.kubernetes.io/token";

struct BootstrapToken {
    using Time = std::chrono::system_clock::time_point;

    std::string id;
    std::string secret;
    std::optional<Time> end;
    bool signs = false;               // the config map cluster-info
    bool authenticates = false;       // as a bearer token
    std::vector<std::string> groups;  // beside system:bootstrappers

    std::string text() const { return id + "." + secret; }
};

// The name of the secret that would hold this token; "" for a text of another form.
std::string bootstrap_secret_name(std::string_view text);
// When the token of a secret ends; nullopt: never. One whose time cannot be read has ended.
std::optional<BootstrapToken::Time> bootstrap_token_end(const core::Secret& secret);
// Nullopt when the secret holds none, is being deleted, or the token has ended. One that names a
// group which is not below system:bootstrappers authenticates nobody.
std::optional<BootstrapToken> read_bootstrap_token(const core::Secret& secret,
                                                   BootstrapToken::Time now);

// A random one that is good for both uses.
BootstrapToken make_bootstrap_token(BootstrapToken::Time end, std::string group);
std::shared_ptr<core::Secret> to_secret(const BootstrapToken& token);

}  // namespace api
