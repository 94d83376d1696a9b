#pragma once
// How a host becomes a master of a running cluster. It asks any API server, by its address, for the
// authority (kAuthorityPath), checks that against the digest that it was given, and then, over TLS
// that the authority vouches for, asks to join (kJoinPath) with a token and a request for a
// certificate. It gets the certificate and all that masters have in common, and makes itself a
// member of the store by these.
//
// Messages are JSON. Pure.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "hosts/system/described_json.h"

namespace hosts {

inline constexpr std::string_view kPathPrefix = "/coxswain/v1/";
inline constexpr std::string_view kAuthorityPath = "/coxswain/v1/authority";
inline constexpr std::string_view kJoinPath = "/coxswain/v1/join";

struct AuthorityAnswer {
    std::string certificates;  // PEM, of all that are believed
    std::int64_t time = 0;     // seconds since 1970, as the server's clock has it
};

struct JoinRequest {
    std::string token;
    std::string name;                    // the new master's
    std::vector<std::string> addresses;  // where it will be reached
    std::string request;                 // PEM (net::make_request)
};

struct JoinAnswer {
    std::string certificate;  // with its chain
    std::string cluster_key;
    std::string keyring;              // sealed with that key
    std::vector<std::string> stores;  // client URLs of the store, one at least
};

using tools::tag_invoke;
BOOST_DESCRIBE_STRUCT(AuthorityAnswer, (), (certificates, time))
BOOST_DESCRIBE_STRUCT(JoinRequest, (), (token, name, addresses, request))

// InvalidArgument for text that is another message, or none.
std::string encode(const JoinAnswer& answer);  // for the others, use tools::json_of()
base::Result<AuthorityAnswer> decode_authority(std::string_view text);
base::Result<JoinRequest> decode_join_request(std::string_view text);
base::Result<JoinAnswer> decode_join_answer(std::string_view text);

// Names are parts of certificates, of the store's membership and of lines in files: InvalidArgument
// for one that could not be.
base::Status check_master_name(const std::string& name);

// A token admits a number of hosts, each once; "ID.SECRET" is what a host says. The store keeps a
// digest of the secret, and a lease ends the record.
struct JoinToken {
    std::string id;
    std::string digest;  // of the secret, hexadecimal
    int uses = 1;
    struct Use {
        std::string name;  // of the host
        std::string key;   // digest of its request's key: the same host may try again
    };
    std::vector<Use> used;
};
BOOST_DESCRIBE_STRUCT(JoinToken::Use, (), (name, key))
BOOST_DESCRIBE_STRUCT(JoinToken, (), (id, digest, uses, used))

inline constexpr std::string_view kTokenPrefix = "/coxswain/tokens/";
// Those of workers are Kubernetes' bootstrap tokens.
inline constexpr std::string_view kWorkerTokenPrefix = "/registry/secrets/kube-system/bootstrap-token-";
inline constexpr std::string_view kKeyringKey = "/coxswain/keyring";

// A new one, and what hosts say.
struct NewToken {
    JoinToken token;
    std::string text;
};
NewToken make_token(int uses);
base::Result<JoinToken> decode_token(std::string_view text);
// The ID in "ID.SECRET"; InvalidArgument when it is none.
base::Result<std::string> token_id(std::string_view text);
// Notes the use. PermissionDenied when the secret is wrong or the token is used up.
base::Status use(JoinToken* token, std::string_view text, JoinToken::Use by);

}  // namespace hosts
