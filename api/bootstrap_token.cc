#include "api/bootstrap_token.h"

#include <algorithm>
#include <boost/algorithm/string.hpp>

#include "api/codec/scalars.h"
#include "base/random.h"

namespace api {
namespace {

constexpr std::string_view kLetters = "0123456789abcdefghijklmnopqrstuvwxyz";
constexpr std::size_t kIdLetters = 6;
constexpr std::size_t kSecretLetters = 16;

constexpr const char* kId = "token-id";
constexpr const char* kSecret = "token-secret";
constexpr const char* kEnd = "expiration";
constexpr const char* kSigns = "usage-bootstrap-signing";
constexpr const char* kAuthenticates = "usage-bootstrap-authentication";
constexpr const char* kGroups = "auth-extra-groups";

std::string value(const core::Secret& secret, const char* key) {
    const auto it = secret.data().find(key);
    return it == secret.data().end() ? "" : it->second;
}

bool is_letter(char c) {
    return kLetters.find(c) != std::string_view::npos;
}

bool is_extra_group(std::string_view group) {
    return group.starts_with("system:bootstrappers:") && is_letter(group.back()) &&
           std::ranges::all_of(group, [](char c) { return is_letter(c) || c == ':' || c == '-'; });
}

std::string random_letters(std::size_t count) {
    std::string out;
    while (out.size() < count)
        out += kLetters[base::entropy64() % kLetters.size()];
    return out;
}

}  // namespace

std::string bootstrap_secret_name(std::string_view text) {
    if (text.size() != kIdLetters + 1 + kSecretLetters || text[kIdLetters] != '.' ||
        std::ranges::count_if(text, is_letter) != kIdLetters + kSecretLetters)
        return {};
    return "bootstrap-token-" + std::string(text.substr(0, kIdLetters));
}

std::optional<BootstrapToken::Time> bootstrap_token_end(const core::Secret& secret) {
    using Time = BootstrapToken::Time;
    const std::string text = value(secret, kEnd);
    if (text.empty()) return std::nullopt;
    const auto at = codec::parse_rfc3339(text, false);
    if (!at || at->seconds < 0) return Time();
    // People write the year 9999 for "never", which the clock cannot count to.
    const std::chrono::seconds seconds(at->seconds);
    if (seconds >= std::chrono::floor<std::chrono::seconds>(Time::duration::max()))
        return std::nullopt;
    return Time(seconds);
}

std::optional<BootstrapToken> read_bootstrap_token(const core::Secret& secret,
                                                   BootstrapToken::Time now) {
    BootstrapToken out;
    out.id = value(secret, kId);
    out.secret = value(secret, kSecret);
    out.end = bootstrap_token_end(secret);
    if (secret.type() != kBootstrapTokenType || is_deleting(secret) ||
        secret.metadata().name() != bootstrap_secret_name(out.text()) ||
        (out.end && *out.end <= now))
        return std::nullopt;
    if (const std::string groups = value(secret, kGroups); !groups.empty())
        boost::split(out.groups, groups, [](char c) { return c == ','; });
    out.signs = value(secret, kSigns) == "true";
    out.authenticates =
        value(secret, kAuthenticates) == "true" && std::ranges::all_of(out.groups, is_extra_group);
    return out;
}

BootstrapToken make_bootstrap_token(BootstrapToken::Time end, std::string group) {
    return {.id = random_letters(kIdLetters),
            .secret = random_letters(kSecretLetters),
            .end = end,
            .signs = true,
            .authenticates = true,
            .groups = {std::move(group)}};
}

std::shared_ptr<core::Secret> to_secret(const BootstrapToken& token) {
    auto out = std::make_shared<core::Secret>();
    out->mutable_metadata()->set_namespace_("kube-system");
    out->mutable_metadata()->set_name(bootstrap_secret_name(token.text()));
    out->set_type(kBootstrapTokenType);
    auto& data = *out->mutable_data();
    data[kId] = token.id;
    data[kSecret] = token.secret;
    if (token.end) codec::append_rfc3339(&data[kEnd], {to_time(*token.end).seconds()}, false);
    if (token.signs) data[kSigns] = "true";
    if (token.authenticates) data[kAuthenticates] = "true";
    if (!token.groups.empty()) data[kGroups] = boost::join(token.groups, ",");
    return out;
}

}  // namespace api
