#include "hosts/keys/join.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/random.h"
#include "base/sha256.h"

namespace hosts {

BOOST_DESCRIBE_STRUCT(JoinAnswer, (), (certificate, cluster_key, keyring, stores))

namespace {

// Every field of the message is required.
template <class T>
base::Result<T> decode(std::string_view text, const std::string& what) {
    boost::system::error_code ignored;
    const boost::json::value root = boost::json::parse(text, ignored);
    const boost::json::value fields = boost::json::value_from(T());
    const auto is_given = [&](const auto& field) { return root.as_object().contains(field.key()); };
    auto out = tools::decode_json<T>(root, what);
    if (out && std::ranges::all_of(fields.as_object(), is_given)) return out;
    return base::invalid_argument("malformed " + what);
}

std::string digest_of(std::string_view secret) {
    return base::hex_encode(base::sha256(secret));
}

}  // namespace

base::Result<AuthorityAnswer> decode_authority(std::string_view text) {
    return decode<AuthorityAnswer>(text, "CA response from the control plane");
}

base::Result<JoinRequest> decode_join_request(std::string_view text) {
    return decode<JoinRequest>(text, "join request");
}

std::string encode(const JoinAnswer& a) {
    return tools::json_of(JoinAnswer{a.certificate, base::base64_encode(a.cluster_key),
                                     base::base64_encode(a.keyring), a.stores});
}

base::Result<JoinAnswer> decode_join_answer(std::string_view text) {
    TRY(JoinAnswer out, decode<JoinAnswer>(text, "join response"));
    out.cluster_key = base::base64_decode(out.cluster_key).value_or("");
    out.keyring = base::base64_decode(out.keyring).value_or("");
    return out;
}

base::Status check_master_name(const std::string& name) {
    constexpr std::size_t kMost = 40;
    const bool is_plain =
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-") == name.npos;
    if (!name.empty() && name.size() <= kMost && is_plain && name.front() != '-') return {};
    return base::invalid_argument("invalid node name \"" + name +
                                  "\": use up to 40 lower-case letters, digits, dots and dashes");
}

NewToken make_token(int uses) {
    const std::string secret = base::hex_encode(base::random_bytes(16));
    NewToken out;
    out.token.id = base::hex_encode(base::random_bytes(3));
    out.token.digest = digest_of(secret);
    out.token.uses = uses;
    out.text = out.token.id + "." + secret;
    return out;
}

base::Result<JoinToken> decode_token(std::string_view text) {
    return decode<JoinToken>(text, "join token record");
}

base::Result<std::string> token_id(std::string_view text) {
    const auto dot = text.find('.');
    const bool is_plain = text.find_first_not_of("0123456789abcdef.") == text.npos;
    if (dot == text.npos || dot == 0 || dot + 1 == text.size() || !is_plain)
        return base::invalid_argument(
            "invalid token: expected the format 0a1b2c.0123456789abcdef0123456789abcdef");
    return std::string(text.substr(0, dot));
}

base::Status use(JoinToken* token, std::string_view text, JoinToken::Use by) {
    const std::string_view secret = text.substr(std::min(text.find('.') + 1, text.size()));
    if (digest_of(secret) != token->digest)
        return base::Error(base::Code::kPermissionDenied, "invalid join token");
    if (std::ranges::count(token->used, by.key, &JoinToken::Use::key) > 0) return {};
    if (static_cast<int>(token->used.size()) < token->uses) {
        token->used.push_back(std::move(by));
        return {};
    }
    std::string names;
    for (const auto& u : token->used)
        names += (names.empty() ? "" : ", ") + u.name;
    return base::Error(base::Code::kPermissionDenied,
                       "the join token has no uses left; it was used by " + names +
                           ". Run coxctl token create on a control-plane node to get a new one");
}

}  // namespace hosts
