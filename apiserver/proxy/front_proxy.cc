#include "apiserver/proxy/front_proxy.h"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>

#include "api/codec/bounded.h"
#include "api/codec/json_equal.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/auth/request_header.h"
#include "apiserver/encryption/stored_object.h"
#include "base/file.h"
#include "kvstore/client/compare.h"

namespace apiserver {

namespace json = boost::json;
namespace pb = etcdserverpb;

namespace {

constexpr const char* kStoreKey = "/coxswain/front-proxy";
constexpr const char* kCommonName = "front-proxy-client";
constexpr const char* kConfigMap = "extension-apiserver-authentication";
constexpr const char* kAuthorities = "requestheader-client-ca-file";
constexpr std::chrono::hours kYear{24 * 365};

bool ends_within(std::string_view certificate, std::chrono::hours time,
                 std::chrono::system_clock::time_point now) {
    const auto info = net::parse_certificate(certificate);
    return !info || info->not_after < now + time;
}

// Such a certificate was dated by a clock that was ahead.
bool is_not_valid_yet(std::string_view certificate, std::chrono::system_clock::time_point now) {
    const auto info = net::parse_certificate(certificate);
    return info && info->not_before > now;
}

// Adds `wanted` to a JSON list of strings. Text that is not such a list is replaced.
void add_to_list(const std::vector<std::string>& wanted, std::string* text) {
    json::value list = api::parse_json(*text, api::Budget()).value_or(nullptr);
    if (!list.is_array()) list.emplace_array();
    for (const auto& one : wanted)
        if (std::ranges::none_of(list.get_array(),
                                 [&](const auto& has) { return api::json_equal(has, json::value(one)); }))
            list.get_array().emplace_back(one);
    *text = json::serialize(list);
}

// The entries of other API servers are kept, such as those of a kube-apiserver on the same store.
void add_front_proxy(const std::string& authorities, const FrontProxyOptions& options,
                     api::core::ConfigMap* config) {
    auto& data = *config->mutable_data();
    data[kAuthorities] =
        unexpired_certificates(data[kAuthorities] + "\n" + authorities, api::wall_now());
    if (!options.ca_file.empty()) {
        add_to_list(options.allowed_names, &data["requestheader-allowed-names"]);
        add_to_list(options.username_headers, &data["requestheader-username-headers"]);
        add_to_list(options.group_headers, &data["requestheader-group-headers"]);
        add_to_list(options.extra_prefixes, &data["requestheader-extra-headers-prefix"]);
        if (!options.uid_headers.empty())
            add_to_list(options.uid_headers, &data["requestheader-uid-headers"]);
    }
    if (!options.client_certificate.empty()) return;
    // An empty list allows every name.
    std::string& names = data["requestheader-allowed-names"];
    if (names != "[]") add_to_list({kCommonName}, &names);
    add_to_list({"X-Remote-User"}, &data["requestheader-username-headers"]);
    add_to_list({"X-Remote-Group"}, &data["requestheader-group-headers"]);
    add_to_list({"X-Remote-Extra-"}, &data["requestheader-extra-headers-prefix"]);
}

// Of several servers that make one at the same time, the first one's counts.
pb::TxnRequest put_at(std::int64_t revision, std::string value) {
    pb::TxnRequest txn;
    kvstore::require_revision(kStoreKey, revision, &txn);
    auto* put = txn.add_success()->mutable_request_put();
    put->set_key(kStoreKey);
    put->set_value(std::move(value));
    return txn;
}

base::Task<FrontProxyAuthority> read_or_make(kvstore::Client* store) {
    for (;;) {
        pb::RangeRequest range;
        range.set_key(kStoreKey);
        CO_TRY(const auto found, co_await store->range(std::move(range)));
        const auto now = api::wall_now();
        std::int64_t revision = 0;
        std::optional<FrontProxyAuthority> present;
        if (found.kvs_size() > 0) {
            revision = found.kvs(0).mod_revision();
            const std::string& value = found.kvs(0).value();
            // A server without the key would replace it with one in plaintext.
            if (is_encrypted(value) && !value.starts_with(kRejectedPlaintext))
                co_return missing_key(kStoreKey, value);
            // One that cannot be parsed is replaced.
            if (auto read = FrontProxyAuthority::from_json(value)) present = *read;
        }
        const bool is_early = present && is_not_valid_yet(present->pair.certificate, now);
        if (present && !is_early && !present->is_due(now)) co_return std::move(*present);
        CO_TRY(auto next, is_early ? present->redated(now)
                                   : FrontProxyAuthority::make(present ? &*present : nullptr));
        pb::TxnRequest put = put_at(revision, next.to_json());
        CO_TRY(const auto written, co_await store->txn(std::move(put)));
        if (written.succeeded()) co_return next;
    }
}

}  // namespace

std::string FrontProxyAuthority::to_json() const {
    return json::serialize(
        json::object{{"certificate", pair.certificate}, {"key", pair.key}, {"believed", believed}});
}

base::Result<FrontProxyAuthority> FrontProxyAuthority::from_json(std::string_view text) {
    try {
        TRY(const json::value root, api::parse_json(text, api::Budget()));
        FrontProxyAuthority out;
        out.pair.certificate = root.at("certificate").as_string();
        out.pair.key = root.at("key").as_string();
        out.believed = root.at("believed").as_string();
        return out;
    } catch (const std::exception& e) {
        return base::data_loss(std::string("cannot parse the front-proxy CA: ") + e.what());
    }
}

base::Result<FrontProxyAuthority> FrontProxyAuthority::make(
    const FrontProxyAuthority* last) {
    FrontProxyAuthority out;
    TRY(out.pair, net::make_ca("front-proxy-ca"));
    out.believed = out.pair.certificate;
    if (last == nullptr) return out;
    // Not by this server's clock, which may be years ahead.
    if (const auto info = net::parse_certificate(last->pair.certificate))
        out.believed += unexpired_certificates(last->believed, info->not_before);
    return out;
}

base::Result<FrontProxyAuthority> FrontProxyAuthority::redated(
    std::chrono::system_clock::time_point now) const {
    FrontProxyAuthority out = *this;
    TRY(out.pair.certificate, net::redate_ca(pair, now));
    boost::replace_first(out.believed, pair.certificate, out.pair.certificate);
    return out;
}

bool FrontProxyAuthority::is_due(std::chrono::system_clock::time_point now) const {
    return ends_within(pair.certificate, 2 * kYear, now);
}

void FrontProxy::present(net::ClientTls* tls) const {
    tls->certificate = {options_.client_certificate, identity_.certificate};
    tls->key = {options_.client_key, identity_.key};
}

base::Task<void> FrontProxy::refresh(bool has_backends) {
    std::string configured;
    if (!options_.ca_file.empty()) {
        CO_TRY(configured, base::read_file(options_.ca_file));
    }
    if (!options_.client_certificate.empty()) co_return co_await publish(std::move(configured));
    auto stored = co_await read_or_make(&registry_.store());
    lacks_certificate_ = !stored && identity_.certificate.empty();
    CO_TRY(const auto authority, std::move(stored));
    const bool is_old = signed_by_ != authority.pair.certificate ||
                        is_not_valid_yet(identity_.certificate, api::wall_now()) ||
                        ends_within(identity_.certificate, kYear / 2, api::wall_now());
    if (is_old) {
        net::CertificateSpec spec;
        spec.common_name = kCommonName;
        spec.client = true;
        CO_TRY(identity_, net::issue_certificate(authority.pair, spec));
        signed_by_ = authority.pair.certificate;
    }
    if (has_backends || configured.empty()) configured += authority.believed;
    co_return co_await publish(std::move(configured));
}

// What else stands in the ConfigMap is made with it (registry/bootstrap.cc).
base::Task<void> FrontProxy::publish(std::string believed) {
    using api::core::ConfigMap;
    if (believed.empty()) co_return base::Status();
    const auto& resource = api::resource_of<ConfigMap>();
    const auto found = co_await registry_.get(resource, "kube-system", kConfigMap);
    // Without certificates of users there is none.
    if (!found && api::is_not_found(found.error())) co_return base::Status();
    if (!found) co_return found.error();
    const auto config = api::as<ConfigMap>((*found)->object());
    ConfigMap merged = *config;
    add_front_proxy(believed, options_, &merged);
    if (api::same(merged, *config)) co_return base::Status();
    Registry::Transform renew =
        [this,
         believed](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        auto out = api::clone(current);
        add_front_proxy(believed, options_, static_cast<ConfigMap*>(out.get()));
        api::mutable_meta(out.get())->clear_resourceversion();
        return out;
    };
    CO_TRY_VOID(co_await registry_.update(resource, "kube-system", kConfigMap, "", std::move(renew),
                                          WriteContext::own()));
    co_return base::Status();
}

}  // namespace apiserver
