#include "kvstore/server/jwt.h"

#include <fmt/format.h>

#include <boost/json.hpp>
#include <map>

#include "base/ascii.h"
#include "base/duration.h"
#include "base/file.h"
#include "base/jws.h"

namespace kvstore {

namespace {

base::Result<std::map<std::string, std::string>> parse_options(std::string_view text) {
    std::map<std::string, std::string> out;
    while (!text.empty()) {
        const auto part = base::take_until(&text, ',');
        const auto equals = part.find('=');
        const std::string name(part.substr(0, equals));
        if (equals == part.npos ||
            (name != "pub-key" && name != "priv-key" && name != "sign-method" && name != "ttl"))
            return base::invalid_argument(fmt::format(
                "jwt: unknown option {}; expected pub-key=, priv-key=, sign-method= or ttl=",
                part));
        out[name] = part.substr(equals + 1);
    }
    return out;
}

}  // namespace

struct Jwt::Impl {
    base::JwsKey key;
    std::int64_t ttl_seconds = 300;
};

Jwt::Jwt(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Jwt::~Jwt() = default;

base::Result<std::shared_ptr<const Jwt>> Jwt::open(std::string_view text) {
    TRY(auto options, parse_options(text));
    std::int64_t ttl_seconds = 300;
    if (options.count("ttl") != 0) {
        ttl_seconds = base::parse_go_duration(options["ttl"]).value_or(0) / 1'000'000'000;
        if (ttl_seconds < 1)
            return base::invalid_argument(fmt::format(
                "jwt: ttl={} is not a duration of at least 1s, such as 5m", options["ttl"]));
    }
    std::string private_pem, public_pem;
    if (!options["priv-key"].empty()) {
        TRY(private_pem, base::read_file(options["priv-key"]));
    }
    if (!options["pub-key"].empty()) {
        TRY(public_pem, base::read_file(options["pub-key"]));
    }
    auto key = base::JwsKey::open(options["sign-method"], private_pem, public_pem);
    if (!key)
        return key.error().with_context(fmt::format("jwt: sign-method={},priv-key={},pub-key={}",
                                                    options["sign-method"], options["priv-key"],
                                                    options["pub-key"]));
    return std::shared_ptr<const Jwt>(
        new Jwt(std::make_unique<Impl>(Impl{std::move(*key), ttl_seconds})));
}

base::Result<std::string> Jwt::sign(const std::string& user, std::uint64_t auth_revision,
                                    std::int64_t now) const {
    const boost::json::object header = {{"alg", impl_->key.method()}, {"typ", "JWT"}};
    const boost::json::object claims = {
        {"username", user}, {"revision", auth_revision}, {"exp", now + impl_->ttl_seconds}};
    return base::make_jws(impl_->key, boost::json::serialize(header),
                          boost::json::serialize(claims));
}

std::optional<Jwt::Claims> Jwt::verify(std::string_view token, std::int64_t now) const {
    const auto parts = base::split_jws(token);
    if (!parts) return std::nullopt;
    boost::system::error_code bad;
    const auto head = boost::json::parse(parts->header, bad);
    if (bad || !head.is_object()) return std::nullopt;
    const auto* method = head.as_object().if_contains("alg");
    if (method == nullptr || *method != boost::json::value(impl_->key.method()))
        return std::nullopt;
    if (!impl_->key.verifies(parts->signed_text, parts->signature)) return std::nullopt;
    const auto value = boost::json::parse(parts->payload, bad);
    if (bad || !value.is_object()) return std::nullopt;
    const auto& object = value.as_object();
    const auto* user = object.if_contains("username");
    const auto* revision = object.if_contains("revision");
    const auto* expires = object.if_contains("exp");
    if (user == nullptr || !user->is_string() || revision == nullptr || expires == nullptr)
        return std::nullopt;
    boost::system::error_code no_revision, no_expiry;
    Claims out;
    out.user = std::string(user->as_string());
    out.auth_revision = revision->to_number<std::uint64_t>(no_revision);
    out.expires = expires->to_number<std::int64_t>(no_expiry);
    if (no_revision || no_expiry || out.expires <= now) return std::nullopt;
    return out;
}

}  // namespace kvstore
