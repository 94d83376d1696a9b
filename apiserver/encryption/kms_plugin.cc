#include "apiserver/encryption/kms_plugin.h"

#include <absl/cleanup/cleanup.h>
#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "apiserver/encryption/aes.h"
#include "apiserver/encryption/messages.pb.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/conditions.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/random.h"
#include "base/sha256.h"

namespace apiserver::encryption {
namespace {

using messages::EncryptedObject;

// Values of EncryptedObject.dek_source_type.
constexpr int kAesGcmKey = 0;
constexpr int kHkdfSeed = 1;

constexpr std::chrono::seconds kHealthyProbeInterval{20};
constexpr std::chrono::seconds kUnhealthyProbeInterval{3};
constexpr std::chrono::minutes kSeedLifetime{3};
constexpr base::Millis kBriefTimeout{1000};
constexpr base::Millis kFailureLifetime{1000};
constexpr std::size_t kMaxKeyIdBytes = 1 << 10;
constexpr std::size_t kMaxDekSourceBytes = 1 << 10;
constexpr std::size_t kMaxAnnotationBytes = 32 << 10;

net::GrpcChannelOptions kms_channel_options(const KmsConfig& config) {
    net::GrpcChannelOptions options;
    options.endpoints = {{"unix:" + config.socket, 0}};
    options.backoff_max = base::Millis(1000);
    // A gRPC server closes connections that ping more than once in five minutes.
    options.ping_interval = base::Millis(0);
    return options;
}

bool is_valid_key_id(const std::string& id) {
    return !id.empty() && id.size() <= kMaxKeyIdBytes;
}

bool is_domain_name(std::string_view name) {
    if (name.ends_with('.')) name.remove_suffix(1);
    return name.find('.') != name.npos && api::bad_dns1123_subdomain(name).empty();
}

// Null if kube-apiserver would accept it too.
const char* envelope_error(const EncryptedObject& object) {
    if (object.dek_source_type() != kAesGcmKey && object.dek_source_type() != kHkdfSeed)
        return "the type of the DEK source is unknown";
    if (object.dek_source().empty() || object.dek_source().size() > kMaxDekSourceBytes)
        return "the encrypted DEK source must have 1 to 1024 bytes";
    if (!is_valid_key_id(object.key_id())) return "the key ID must have 1 to 1024 bytes";
    std::size_t bytes = 0;
    for (const auto& [name, value] : object.annotations()) {
        if (!is_domain_name(name)) return "annotation keys must be fully qualified domain names";
        bytes += name.size() + value.size();
    }
    return bytes > kMaxAnnotationBytes ? "the annotations exceed 32 KiB" : nullptr;
}

std::string dek_source_id(const EncryptedObject& object) {
    std::string id = std::to_string(object.dek_source_type());
    base::append_field(&id, 1, object.dek_source());
    base::append_field(&id, 1, object.key_id());
    std::map<std::string_view, std::string_view> sorted;
    for (const auto& [name, value] : object.annotations())
        sorted.emplace(name, value);
    for (const auto& [name, value] : sorted) {
        base::append_field(&id, 1, name);
        base::append_field(&id, 1, value);
    }
    return id;
}

void count_key_use(const char* direction, const std::string& provider, const std::string& key_id) {
    base::metrics()
        .counter("apiserver_envelope_encryption_key_id_hash_total",
                 "Number of values that were encrypted or decrypted with a KMS key ID.",
                 {{"key_id_hash", "sha256:" + base::hex_encode(base::sha256(key_id))},
                  {"provider_name", provider},
                  {"transformation_type", direction}})
        .add();
}

void observe_kms_call(const std::string& provider, const std::string& path, std::string_view code,
                      std::chrono::duration<double> time) {
    std::vector<double> bounds{0.0001};
    while (bounds.size() < 20)
        bounds.push_back(2 * bounds.back());
    base::metrics()
        .histogram("apiserver_envelope_encryption_kms_operations_latency_seconds",
                   "Duration of the calls to a KMS plugin.", std::move(bounds),
                   {{"grpc_status_code", std::string(code)},
                    {"method_name", path},
                    {"provider_name", provider}})
        .observe(time.count());
}

}  // namespace

KmsPlugin::KmsPlugin(base::Loop& loop, KmsConfig config, std::shared_ptr<DekCache> deks)
    : config_(std::move(config)),
      channel_(loop, kms_channel_options(config_)),
      health_(failure("its status has not been checked yet")),
      deks_(std::move(deks)) {}

base::Error KmsPlugin::failure(std::string_view why) const {
    return base::unavailable(fmt::format("KMS provider {}: {}", config_.name, why));
}

template <class Response>
base::Task<Response> KmsPlugin::call(const char* method, std::string request,
                                     base::Millis timeout) {
    const std::string path = std::string("/v2.KeyManagementService/") + method;
    const auto began = base::steady_now();
    const auto bytes = co_await channel_.call(path, std::move(request), timeout);
    observe_kms_call(config_.name, path, bytes ? "OK" : base::code_name(bytes.error().code),
                     base::steady_now() - began);
    reachable_ = bytes || (bytes.error().code != base::Code::kUnavailable &&
                           bytes.error().code != base::Code::kDeadlineExceeded);
    if (!bytes) {
        next_probe_ = std::min(next_probe_, base::steady_now() + kUnhealthyProbeInterval);
        co_return failure(fmt::format("{} failed: {}", method, bytes.error().message));
    }
    Response response;
    if (!response.ParseFromString(*bytes))
        co_return failure(fmt::format("{} returned a malformed response", method));
    co_return response;
}

bool KmsPlugin::is_probe_due() const {
    return base::steady_now() >= next_probe_;
}

base::Awaitable<void> KmsPlugin::probe() {
    base::Status health = co_await check_status();
    if (!health && (health_ || health_.error().message != health.error().message))
        LOG_WARN("encryption", "{}", health.error().message);
    health_ = std::move(health);
    next_probe_ = base::steady_now() + (health_ ? kHealthyProbeInterval : kUnhealthyProbeInterval);
}

base::Task<void> KmsPlugin::check_status() {
    CO_TRY(const auto status,
           co_await call<messages::StatusResponse>("Status", std::string(), config_.timeout));
    if (status.version() != "v2" && status.version() != "v2beta1")
        co_return failure("expected KMS API version v2, got " + status.version());
    if (version_.empty()) version_ = status.version();
    if (version_ != status.version())
        co_return failure("its API version changed from " + version_ + " to " + status.version());
    if (!is_valid_key_id(status.key_id()))
        co_return failure("the key ID must have 1 to 1024 bytes");
    if (status.key_id() != deks_->seed()->key_id)
        CO_TRY_VOID(co_await replace_seed(status.key_id()));
    seed_expires_ = base::steady_now() + kSeedLifetime;
    if (status.healthz() != "ok") co_return failure("it reports the status " + status.healthz());
    co_return base::Status();
}

base::Task<void> KmsPlugin::replace_seed(std::string key_id) {
    const auto deadline = base::steady_now() + config_.timeout;
    while (!deks_->begin_replacement()) {
        if (base::steady_now() > deadline) co_return failure("Encrypt has not returned a seed");
        CO_TRY_VOID(co_await base::sleep_for(base::Millis(5)));
    }
    const absl::Cleanup end = [deks = deks_] { deks->end_replacement(); };
    if (deks_->seed()->key_id == key_id) co_return base::Status();
    messages::EncryptRequest request;
    request.set_plaintext(base::random_bytes(kSeedBytes));
    request.set_uid(base::random_uuid());
    CO_TRY(const auto response, co_await call<messages::EncryptResponse>(
                                    "Encrypt", request.SerializeAsString(), config_.timeout));
    if (response.key_id() != key_id)
        co_return failure("Status and Encrypt report different key IDs");
    EncryptedObject object;
    object.set_key_id(key_id);
    object.set_dek_source(response.ciphertext());
    *object.mutable_annotations() = response.annotations();
    object.set_dek_source_type(kHkdfSeed);
    if (const char* error = envelope_error(object)) co_return failure(error);
    deks_->add(dek_source_id(object), request.plaintext());
    deks_->set_seed({std::move(key_id), request.plaintext(), object.SerializeAsString()});
    co_return base::Status();
}

base::Task<std::string> KmsPlugin::encrypt(std::string context, std::string plaintext) {
    // The first write may come before the first probe has returned.
    if (seed_expires_ == base::SteadyTime() && is_probe_due()) co_await probe();
    if (base::steady_now() >= seed_expires_)
        co_return health_ ? failure("its last status is too old") : health_.error();
    const auto seed = deks_->seed();
    count_key_use("to_storage", config_.name, seed->key_id);
    std::string value;
    base::append_field(&value, EncryptedObject::kDataFieldNumber,
                       derived_gcm_encrypt(seed->plaintext, context, plaintext));
    value += seed->envelope;
    co_return value;
}

base::Task<std::string> KmsPlugin::decrypt_key(std::string request, base::Millis timeout) {
    constexpr base::Millis kRetryFor{250};
    const auto deadline = base::steady_now() + kRetryFor;
    for (base::Retry retry({.first = base::Millis(20)});;) {
        const base::Millis pause = retry.next_pause();
        const auto response = co_await call<messages::DecryptResponse>("Decrypt", request, timeout);
        if (response || is_decrypt_failing_ || base::steady_now() + pause > deadline) {
            is_decrypt_failing_ = !response;
            fails_slowly_ = !response && base::steady_now() > deadline;
            if (!response) co_return response.error();
            co_return std::string(response->plaintext());
        }
        CO_TRY_VOID(co_await base::sleep_for(pause));
    }
}

base::Task<Decrypted> KmsPlugin::decrypt(std::string context, std::string value,
                                         Patience patience) {
    EncryptedObject object;
    if (!object.ParseFromString(value)) co_return base::data_loss("the KMS envelope is malformed");
    if (const char* error = envelope_error(object)) co_return base::data_loss(error);
    const bool is_seed = object.dek_source_type() == kHkdfSeed;
    const std::string id = dek_source_id(object);
    auto dek = deks_->find(id);
    if (!dek) {
        if (!reachable_) co_return failure("the plugin is unreachable");
        const bool is_brief = patience == Patience::kBrief;
        if (is_brief && fails_slowly_) co_return failure("Decrypt has not responded in time");
        if (base::steady_now() > failures_expire_) recent_failures_.clear();
        if (const auto it = recent_failures_.find(id); it != recent_failures_.end())
            co_return it->second;
        base::metrics()
            .counter("apiserver_storage_envelope_transformation_cache_misses_total",
                     "Number of reads that needed a KMS plugin to decrypt their key.")
            .add();
        messages::DecryptRequest request;
        request.set_ciphertext(object.dek_source());
        request.set_uid(base::random_uuid());
        request.set_key_id(object.key_id());
        *request.mutable_annotations() = object.annotations();
        const base::Millis timeout =
            is_brief ? std::min(config_.timeout, kBriefTimeout) : config_.timeout;
        auto key = co_await decrypt_key(request.SerializeAsString(), timeout);
        if (key && (is_seed ? key->size() < kSeedBytes : !is_aes_key(*key)))
            key = failure("Decrypt returned a key of the wrong length");
        if (!key) {
            if (recent_failures_.empty()) failures_expire_ = base::steady_now() + kFailureLifetime;
            recent_failures_.emplace(id, key.error());
            co_return key.error();
        }
        dek = std::move(*key);
        deks_->add(id, *dek);
    }
    count_key_use("from_storage", config_.name, object.key_id());
    const auto open = is_seed ? derived_gcm_decrypt : gcm_decrypt;
    Decrypted out;
    CO_TRY(out.plaintext, open(*dek, context, object.data()));
    out.stale = !is_seed || object.key_id() != deks_->seed()->key_id;
    co_return out;
}

}  // namespace apiserver::encryption
