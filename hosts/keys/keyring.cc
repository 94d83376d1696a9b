#include "hosts/keys/keyring.h"

#include <fmt/chrono.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>

#include "base/bytes.h"
#include "base/pem.h"
#include "base/random.h"
#include "base/seal.h"
#include "base/secretbox.h"
#include "base/sha256.h"

namespace hosts {

namespace json = boost::json;

namespace {

constexpr const char* kMasters = "coxswain-ca";
constexpr const char* kUsers = "coxswain-users-ca";
constexpr const char* kProxy = "coxswain-proxy-ca";

// By its name, because keyrings do not record it for each CA.
bool is_adopted_ca(const net::CertificateInfo& ca) {
    return std::ranges::none_of(std::array{kMasters, kUsers, kProxy},
                                [&](const char* kind) { return ca.common_name.starts_with(kind); });
}

// Each has a name of its own: who looks for the one that signed finds it by that.
std::string new_name(const char* kind) {
    return std::string(kind) + "-" + base::hex_encode(base::random_bytes(4));
}

json::array to_json(const Authorities& authorities) {
    json::array out;
    for (const Authority& a : authorities)
        out.push_back(json::object{{"certificate", a.pair.certificate},
                                   {"key", a.pair.key},
                                   {"byLast", a.by_last},
                                   {"revoked", a.is_revoked}});
    return out;
}

Authorities authorities_of(const json::value& list) {
    Authorities out;
    for (const auto& item : list.as_array()) {
        Authority a;
        a.pair.certificate = item.at("certificate").as_string();
        a.pair.key = item.at("key").as_string();
        a.by_last = item.at("byLast").as_string();
        a.is_revoked = item.as_object().contains("revoked") && item.at("revoked").as_bool();
        out.push_back(std::move(a));
    }
    return out;
}

json::object to_json(const SecretKeys& secrets) {
    json::array keys;
    for (const SecretKey& key : secrets.keys)
        keys.push_back(
            json::object{{"name", key.name}, {"secret", base::base64_encode(key.secret)}});
    return {{"encrypting", secrets.mode == SecretKeys::Mode::kEncrypting},
            {"keys", std::move(keys)}};
}

// The name of the field for the cluster CAs. Earlier releases require the first one.
const char* cluster_cas_field(bool needs_secret_keys) {
    return needs_secret_keys ? "clusterCAs" : "masters";
}

// The name of the field for the user CAs. Earlier releases require the first one, so they cannot
// open a keyring whose revocations or adopted CAs they would ignore.
const char* user_cas_field(const Keyring& k) {
    if (!k.external_cas.empty()) return "ownUserCAs";
    return k.is_adopted || k.serial > 0 ? "userCAs" : "users";
}

constexpr std::string_view kHandoverPrefix = "coxswain-handover ";

// Throws if a field is missing or has the wrong type.
void read_optional_fields(const json::object& root, Keyring* out) {
    if (!root.contains("serial")) return;
    if (root.contains("rollouts")) out->rollouts = root.at("rollouts").as_string();
    if (root.contains("generation")) out->generation = root.at("generation").as_int64();
    out->admin_group = root.at("adminGroup").as_string();
    out->revoked = net::Revocations::decode(root.at("revoked").as_string()).value();
    if (root.contains("revokedUsers"))
        for (const auto& [entry, user] : root.at("revokedUsers").as_object())
            out->revoked_users[entry] = base::base64_decode(user.as_string()).value_or("");
    out->serial = root.at("serial").as_int64();
    out->restart_serial = root.at("restartSerial").as_int64();
    out->is_adopted = root.at("adopted").as_bool();
    if (root.contains("externalCAs")) out->external_cas = authorities_of(root.at("externalCAs"));
    out->front_proxy = authorities_of(root.at("frontProxyCAs"));
    out->front_proxy_user = root.at("frontProxyUser").as_string();
    out->account_public_keys = root.at("accountPublicKeys").as_string();
}

// Throws if a field is missing or has the wrong type.
base::Result<SecretKeys> secret_keys_of(const json::object& root) {
    SecretKeys out;
    if (root.contains(cluster_cas_field(true))) out.mode = SecretKeys::Mode::kDecrypting;
    if (out.mode == SecretKeys::Mode::kOff && !root.contains("secrets")) return out;
    for (const auto& item : root.at("secrets").at("keys").as_array()) {
        auto secret = base::base64_decode(item.at("secret").as_string());
        if (!secret || secret->size() != base::kSecretboxKeyBytes)
            return base::data_loss("the keyring contains an invalid key for Secrets");
        out.keys.push_back({std::string(item.at("name").as_string()), std::move(*secret)});
    }
    if (root.at("secrets").at("encrypting").as_bool() && !out.keys.empty())
        out.mode = SecretKeys::Mode::kEncrypting;
    return out;
}

base::Result<bool> repair_dates(Authorities* all, Clock::time_point now) {
    bool changed = false;
    for (std::size_t i = all->size(); i-- > 0;) {
        Authority& ca = (*all)[i];
        TRY(const auto info, net::parse_certificate(ca.pair.certificate));
        if (info.not_before <= now || is_adopted_ca(info)) continue;
        TRY(ca.pair.certificate, net::redate_ca(ca.pair, now));
        if (i + 1 < all->size()) {
            TRY(ca.by_last, net::cross_sign((*all)[i + 1].pair, ca.pair.certificate));
        }
        changed = true;
    }
    return changed;
}

// A clock that is far ahead makes every CA look expired, and nodes may trust only those. So no clock
// is read here: the newest CAs must all date from after the expiry. A jump of a clock creates only
// one of them, and any node with a correct clock moves its date back (repair_dates).
constexpr std::size_t kWitnesses = 3;
base::Result<bool> is_oldest_long_expired(const Authorities& all) {
    TRY(const auto oldest, net::parse_certificate(all.back().pair.certificate));
    for (std::size_t i = 0; i < kWitnesses; ++i) {
        TRY(const auto later, net::parse_certificate(all[i].pair.certificate));
        if (later.not_before <= oldest.not_after) return false;
    }
    return true;
}

base::Result<bool> renew(Authorities* all, const char* kind, const Lifetimes& lifetimes,
                         Clock::time_point now, bool at_once) {
    TRY(bool changed, repair_dates(all, now));
    TRY(const auto newest, net::parse_certificate(all->front().pair.certificate));
    if (at_once || (!is_adopted_ca(newest) && now >= newest.not_after - lifetimes.authority / 2)) {
        Authority next;
        TRY(next.pair, net::make_ca(new_name(kind), lifetimes.authority));
        if (newest.not_after > now) {
            TRY(next.by_last, net::cross_sign(all->front().pair, next.pair.certificate));
        }
        all->insert(all->begin(), std::move(next));
        changed = true;
    }
    while (all->size() > kWitnesses) {
        TRY(const bool is_over, is_oldest_long_expired(*all));
        if (!is_over) break;
        all->pop_back();
        all->back().by_last.clear();
        changed = true;
    }
    return changed;
}

// A server rejects such a chain when it reloads the file.
bool has_expired_certificate(std::string_view pem, Clock::time_point now) {
    return std::ranges::any_of(base::pem_blocks(pem), [now](const base::PemBlock& block) {
        const auto info = net::parse_certificate(block.text);
        return info && info->not_after <= now;
    });
}

std::string chain_of(const Authorities& authorities) {
    std::string out;
    for (const Authority& a : authorities)
        if (!has_expired_certificate(a.by_last, Clock::now())) out += a.by_last;
    return out;
}

}  // namespace

base::Result<Keyring> make_keyring(const Lifetimes& lifetimes) {
    Keyring out;
    out.generation = 1;
    out.masters.resize(1);
    out.users.resize(1);
    TRY(out.masters[0].pair, net::make_ca(new_name(kMasters), lifetimes.authority));
    TRY(out.users[0].pair, net::make_ca(new_name(kUsers), lifetimes.authority));
    TRY(net::SigningKey accounts, net::make_signing_key());
    out.accounts = std::move(accounts.private_pem);
    return out;
}

base::Result<std::string> seal_keyring(const Keyring& k, std::string_view cluster_key) {
    json::object revoked_users;  // a name need not be UTF-8
    for (const auto& [entry, user] : k.revoked_users)
        revoked_users[entry] = base::base64_encode(user);
    const json::object text{
        {cluster_cas_field(k.secrets.mode != SecretKeys::Mode::kOff), to_json(k.masters)},
        {"secrets", to_json(k.secrets)},
        {user_cas_field(k), to_json(k.users)},
        {"adminGroup", k.admin_group},
        {"revoked", k.revoked.encode()},
        {"revokedUsers", std::move(revoked_users)},
        {"serial", k.serial},
        {"generation", k.generation},
        {"restartSerial", k.restart_serial},
        {"adopted", k.is_adopted},
        {"externalCAs", to_json(k.external_cas)},
        {"frontProxyCAs", to_json(k.front_proxy)},
        {"frontProxyUser", k.front_proxy_user},
        {"accountPublicKeys", k.account_public_keys},
        {"accounts", k.accounts},
        {"names", json::value_from(k.names)},
        {"rollouts", k.rollouts},
        {"settings", json::value_from(k.settings)}};
    TRY(const std::string sealed, base::seal(cluster_key, json::serialize(text)));
    return (k.handover.empty() ? "" : std::string(kHandoverPrefix) + k.handover + "\n") + sealed;
}

std::string_view handover_of(std::string_view sealed) {
    if (!sealed.starts_with(kHandoverPrefix)) return {};
    return sealed.substr(0, sealed.find('\n')).substr(kHandoverPrefix.size());
}

base::Result<Keyring> open_keyring(std::string_view sealed, std::string_view cluster_key) {
    const std::string_view handover = handover_of(sealed);
    if (!handover.empty()) sealed.remove_prefix(sealed.find('\n') + 1);
    TRY(const std::string text, base::unseal(cluster_key, sealed));
    try {
        const json::value root = json::parse(text);
        Keyring out;
        TRY(out.secrets, secret_keys_of(root.as_object()));
        out.masters =
            authorities_of(root.at(cluster_cas_field(out.secrets.mode != SecretKeys::Mode::kOff)));
        out.handover = handover;
        read_optional_fields(root.as_object(), &out);
        out.users = authorities_of(root.at(user_cas_field(out)));
        out.accounts = root.at("accounts").as_string();
        out.names = json::value_to<std::vector<std::string>>(root.at("names"));
        out.settings = json::value_to<std::vector<std::string>>(root.at("settings"));
        if (!out.masters.empty() && !out.users.empty()) return out;
    } catch (const std::exception& e) {
        return base::data_loss(std::string("cannot parse the keyring: ") + e.what());
    }
    return base::data_loss("the keyring contains no CAs");
}

base::Status repair_dates(Keyring* k, Clock::time_point now) {
    TRY_VOID(repair_dates(&k->masters, now));
    TRY_VOID(repair_dates(&k->users, now));
    return {};
}

base::Result<bool> renew(Keyring* k, const Lifetimes& lifetimes, Clock::time_point now,
                         bool at_once) {
    TRY(const bool masters, renew(&k->masters, kMasters, lifetimes, now, at_once));
    TRY(const bool users, renew(&k->users, kUsers, lifetimes, now, at_once));
    if (k->front_proxy.empty()) return masters || users;
    TRY(const bool proxy, renew(&k->front_proxy, kProxy, lifetimes, now, at_once));
    return masters || users || proxy;
}

std::vector<std::string> expiring_adopted_cas(const Keyring& k, const Lifetimes& lifetimes,
                                              Clock::time_point now) {
    std::vector<std::string> out;
    for (const Authorities* all : {&k.users, &k.front_proxy}) {
        if (all->empty()) continue;
        const auto ca = net::parse_certificate(all->front().pair.certificate);
        if (ca && is_adopted_ca(*ca) && now >= ca->not_after - lifetimes.certificate)
            out.push_back(fmt::format(
                "kubeadm's CA {:?} expires on {:%F}, and is not rotated automatically; run coxctl "
                "certs renew --rotate-ca before then",
                ca->common_name, fmt::gmtime(Clock::to_time_t(ca->not_after))));
    }
    return out;
}

base::Result<Authorities> parse_cas(std::string_view pem) {
    Authorities out;
    for (const base::PemBlock& block : base::pem_blocks(pem)) {
        const std::string one(block.text);
        TRY(const auto info, net::parse_certificate(one));
        if (!info.is_ca) return base::invalid_argument(info.common_name + " is not a CA");
        out.push_back({{one.ends_with('\n') ? one : one + "\n", ""}, ""});
    }
    if (out.empty()) return base::invalid_argument("the file has no PEM certificate");
    return out;
}

std::string believed(const Authorities& authorities) {
    std::string out;
    for (const Authority& a : authorities)
        if (!a.is_revoked) out += a.pair.certificate;
    return out;
}

base::Result<net::KeyPair> issue(const Authorities& authorities, const net::CertificateSpec& spec) {
    TRY(net::KeyPair pair, net::issue_certificate(authorities.front().pair, spec));
    pair.certificate += chain_of(authorities);
    return pair;
}

base::Result<std::string> issue_for(const Authorities& authorities,
                                    const net::CertificateSpec& spec, std::string_view request) {
    TRY(const std::string certificate, net::sign_request(authorities.front().pair, spec, request));
    return certificate + chain_of(authorities);
}

bool is_due(const Authorities& authorities, std::string_view certificate,
            const net::CertificateSpec& spec, Clock::time_point now) {
    const auto info = net::parse_certificate(certificate);
    const auto authority = net::parse_certificate(authorities.front().pair.certificate);
    if (!info || !authority || info->issuer != authority->common_name) return true;
    if (info->common_name != spec.common_name || info->organizations != spec.organizations ||
        info->dns_names != spec.dns_names || info->ip_addresses != spec.ip_addresses)
        return true;
    if (info->not_before > now) return true;
    if (authority->not_after > now && has_expired_certificate(certificate, now)) return true;
    // Or has a longer one than it should: the lifetime was changed.
    const auto slack = spec.validity / 10;
    return (now >= info->not_after - spec.validity / 2 && info->not_after < authority->not_after) ||
           now + spec.validity + slack < info->not_after;
}

base::Result<std::string> fingerprint(std::string_view certificate) {
    for (const base::PemBlock& block : base::pem_blocks(certificate))
        if (block.type == "CERTIFICATE")
            return "sha256:" + base::hex_encode(base::sha256(block.bytes));
    return base::invalid_argument("not a PEM certificate");
}

}  // namespace hosts
