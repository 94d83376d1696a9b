#pragma once
// Who a request comes from, and how that is found out: a client certificate (CN is the user, O the
// groups) or a static bearer token. Pure but for reading the token file.

#include <boost/json/fwd.hpp>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "net/http.h"

namespace apiserver {

struct User {
    std::string name;
    std::string uid;
    std::vector<std::string> groups;
    // What else its credentials say, by key.
    std::map<std::string, std::vector<std::string>> extra = {};

    auto operator<=>(const User&) const = default;
    bool in_group(std::string_view group) const;
    // Adds system:authenticated, unless the user has it or is marked as unauthenticated.
    void add_authenticated_group();
    // What the parts of this process act as: system:<component>, in system:masters.
    static User internal(std::string_view component);
};

// As UserInfo of authentication.k8s.io.
boost::json::object user_info(const User& user);

struct Authenticated {
    User user;
    std::vector<std::string> audiences;  // that were asked for, and that the token is for
    const char* warning = nullptr;       // for the client
};

inline constexpr std::string_view kMastersGroup = "system:masters";
inline constexpr std::string_view kAuthenticatedGroup = "system:authenticated";
inline constexpr std::string_view kUnauthenticatedGroup = "system:unauthenticated";

inline base::Error unauthenticated(std::string reason) {
    return {base::Code::kUnauthenticated, std::move(reason)};
}

// The token of an Authorization header; "" when it has none.
std::string_view bearer_token(std::string_view authorization);

class Authenticator {
  public:
    // Lines of `token,user,uid[,"group1,group2"]`, as kube-apiserver's --token-auth-file.
    // InvalidArgument names the line.
    base::Status load_tokens(std::string_view csv);
    // Nobody known and nothing shown: system:anonymous. Unauthenticated for a token that is not
    // known.
    bool allow_anonymous = true;

    base::Result<User> authenticate(const net::PeerIdentity* peer,
                                    std::string_view authorization) const;

  private:
    std::map<std::string, User, std::less<>> tokens_;
};

}  // namespace apiserver
