#include "hosts/keys/join.h"

#include <algorithm>
#include <boost/json.hpp>

#include "base/bytes.h"
#include "base/random.h"
#include "base/sha256.h"

namespace hosts {

namespace json = boost::json;

namespace {

json::array to_json(const std::vector<std::string>& list) {
    return json::array(list.begin(), list.end());
}

std::string text_of(const json::value& object, const char* key) {
    return std::string(object.at(key).as_string());
}

std::vector<std::string> list_of(const json::value& object, const char* key) {
    std::vector<std::string> out;
    for (const auto& item : object.at(key).as_array())
        out.emplace_back(item.as_string());
    return out;
}

// What `read` makes of the JSON; it may throw.
template <class T, class Read>
base::Result<T> decode(std::string_view text, const char* what, Read read) {
    try {
        T out;
        const json::value root = json::parse(text);
        read(root, &out);
        return out;
    } catch (const std::exception&) {
        return base::invalid_argument(std::string("malformed ") + what);
    }
}

std::string digest_of(std::string_view secret) {
    return base::hex_encode(base::sha256(secret));
}

}  // namespace

std::string encode(const AuthorityAnswer& a) {
    return json::serialize(json::object{{"certificates", a.certificates}, {"time", a.time}});
}

base::Result<AuthorityAnswer> decode_authority(std::string_view text) {
    return decode<AuthorityAnswer>(text, "CA response from the control plane",
                                   [](const json::value& root, AuthorityAnswer* out) {
                                       out->certificates = text_of(root, "certificates");
                                       out->time = root.at("time").to_number<std::int64_t>();
                                   });
}

std::string encode(const JoinRequest& r) {
    return json::serialize(json::object{{"token", r.token},
                                        {"name", r.name},
                                        {"addresses", to_json(r.addresses)},
                                        {"request", r.request}});
}

base::Result<JoinRequest> decode_join_request(std::string_view text) {
    return decode<JoinRequest>(text, "join request", [](const json::value& root, JoinRequest* out) {
        out->token = text_of(root, "token");
        out->name = text_of(root, "name");
        out->addresses = list_of(root, "addresses");
        out->request = text_of(root, "request");
    });
}

std::string encode(const JoinAnswer& a) {
    return json::serialize(json::object{{"certificate", a.certificate},
                                        {"clusterKey", base::base64_encode(a.cluster_key)},
                                        {"keyring", base::base64_encode(a.keyring)},
                                        {"stores", to_json(a.stores)}});
}

base::Result<JoinAnswer> decode_join_answer(std::string_view text) {
    return decode<JoinAnswer>(text, "join response", [](const json::value& root, JoinAnswer* out) {
        out->certificate = text_of(root, "certificate");
        out->cluster_key = base::base64_decode(text_of(root, "clusterKey")).value_or("");
        out->keyring = base::base64_decode(text_of(root, "keyring")).value_or("");
        out->stores = list_of(root, "stores");
    });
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

std::string encode(const JoinToken& t) {
    json::array used;
    for (const auto& use : t.used)
        used.push_back(json::object{{"name", use.name}, {"key", use.key}});
    return json::serialize(json::object{
        {"id", t.id}, {"digest", t.digest}, {"uses", t.uses}, {"used", std::move(used)}});
}

base::Result<JoinToken> decode_token(std::string_view text) {
    return decode<JoinToken>(
        text, "join token record", [](const json::value& root, JoinToken* out) {
            out->id = text_of(root, "id");
            out->digest = text_of(root, "digest");
            out->uses = root.at("uses").to_number<int>();
            for (const auto& use : root.at("used").as_array())
                out->used.push_back({text_of(use, "name"), text_of(use, "key")});
        });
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
    const auto known = std::find_if(token->used.begin(), token->used.end(),
                                    [&](const auto& u) { return u.key == by.key; });
    if (known != token->used.end()) return {};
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
