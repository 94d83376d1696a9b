#include "apiserver/request/user.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <boost/algorithm/string.hpp>
#include <boost/json.hpp>

namespace apiserver {

bool User::in_group(std::string_view group) const {
    return std::find(groups.begin(), groups.end(), group) != groups.end();
}

void User::add_authenticated_group() {
    if (name != "system:anonymous" && !in_group(kAuthenticatedGroup) &&
        !in_group(kUnauthenticatedGroup))
        groups.emplace_back(kAuthenticatedGroup);
}

User User::internal(std::string_view component) {
    return {"system:" + std::string(component),
            "",
            {std::string(kMastersGroup), std::string(kAuthenticatedGroup)}};
}

std::string_view bearer_token(std::string_view authorization) {
    constexpr std::string_view kBearer = "bearer ";
    if (authorization.size() <= kBearer.size() ||
        !boost::iequals(authorization.substr(0, kBearer.size()), kBearer))
        return {};
    return authorization.substr(kBearer.size());
}

base::Result<User> Authenticator::authenticate(const net::PeerIdentity* peer,
                                               std::string_view authorization) const {
    const bool is_valid =
        peer != nullptr && peer->verified &&
        (peer->uids.empty() || (peer->uids.size() == 1 && !peer->uids[0].empty()));
    if (is_valid && !peer->common_name.empty()) {
        User user{peer->common_name, peer->uids.empty() ? "" : peer->uids[0], peer->organizations};
        user.groups.emplace_back(kAuthenticatedGroup);
        user.extra["authentication.kubernetes.io/credential-id"] = {"X509SHA256=" +
                                                                    peer->fingerprint_sha256};
        return user;
    }
    // As upstream, an Authorization header without a bearer token is ignored.
    if (const auto token = bearer_token(authorization); !token.empty()) {
        // Every token is looked at, in constant time each: the time taken tells nothing of how
        // near a guess is.
        const User* found = nullptr;
        for (const auto& [known, user] : tokens_)
            if (known.size() == token.size() &&
                CRYPTO_memcmp(known.data(), token.data(), token.size()) == 0)
                found = &user;
        if (found != nullptr) return *found;
        return base::Error(base::Code::kUnauthenticated, "Unauthorized");
    }
    // Who shows a certificate that leads to nobody known is somebody, and not let in as nobody.
    const bool is_stranger = peer != nullptr && !is_valid;
    if (!allow_anonymous || is_stranger)
        return base::Error(base::Code::kUnauthenticated, "Unauthorized");
    return User{"system:anonymous", "", {std::string(kUnauthenticatedGroup)}};
}

boost::json::object user_info(const User& user) {
    boost::json::object out;
    if (!user.name.empty()) out["username"] = user.name;
    if (!user.uid.empty()) out["uid"] = user.uid;
    if (!user.groups.empty()) out["groups"] = boost::json::value_from(user.groups);
    if (!user.extra.empty()) out["extra"] = boost::json::value_from(user.extra);
    return out;
}

}  // namespace apiserver
