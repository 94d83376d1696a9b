#include "apiserver/registry/node_ports.h"

#include "api/codec/envelope.h"
#include "api/proto/core_v1_other.pb.h"
#include "apiserver/registry/attempts.h"
#include "apiserver/registry/master_endpoints.h"
#include "base/ascii.h"
#include "kvstore/client/compare.h"

namespace apiserver {
namespace {

constexpr const char* kContended = "the node port bitmap is changing too often; try again";

// -1 unless the text is a number from 0 to 65535.
int parse_port(std::string_view text) {
    const auto port = base::parse_number<std::uint16_t>(text);
    return port ? *port : -1;
}

int port_of_key(std::string_view key) {
    return key.starts_with(kNodePortPrefix) ? parse_port(key.substr(kNodePortPrefix.size())) : -1;
}

struct PortBitmap {
    api::core::RangeAllocation stored;
    PortRange range{1, 0};  // empty if there is no bitmap
    std::int64_t revision = 0;

    // Returns whether the bit changed. The data is a big-endian integer whose lowest bit is the
    // first port.
    bool set(int port, bool value) {
        if (!range.contains(port)) return false;
        const std::size_t bit = port - range.first;
        std::string& data = *stored.mutable_data();
        if (data.size() <= bit / 8) data.insert(0, bit / 8 + 1 - data.size(), '\0');
        char& byte = data[data.size() - 1 - bit / 8];
        const int mask = 1 << bit % 8;
        if (((byte & mask) != 0) == value) return false;
        byte = static_cast<char>(byte ^ mask);
        return true;
    }

    etcdserverpb::TxnRequest update() const {
        etcdserverpb::TxnRequest txn;
        auto* put = txn.add_success()->mutable_request_put();
        put->set_key(kBitmapKey);
        put->set_value(api::encode_envelope({"v1", "RangeAllocation"}, stored));
        kvstore::require_revision(kBitmapKey, revision, &txn);
        return txn;
    }
};

base::Task<PortBitmap> read_bitmap(kvstore::Client& store) {
    etcdserverpb::RangeRequest request;
    request.set_key(kBitmapKey);
    CO_TRY(const auto found, co_await store.range(std::move(request)));
    PortBitmap out;
    for (const auto& kv : found.kvs()) {
        const auto envelope = api::decode_envelope(kv.value());
        if (!envelope || !out.stored.ParseFromString(std::string(envelope->raw))) continue;
        if (const auto range = PortRange::parse(out.stored.range())) out.range = *range;
        out.revision = kv.mod_revision();
    }
    co_return out;
}

}  // namespace

base::Result<PortRange> PortRange::parse(std::string_view text) {
    const auto sign = text.find_first_of("-+");
    PortRange out{parse_port(text.substr(0, sign)), parse_port(text.substr(sign + 1))};
    if (sign != text.npos && text[sign] == '+') out.last += out.first;
    if (out.first < 0 || out.last < out.first || out.last > UINT16_MAX)
        return base::invalid_argument(std::string(text) +
                                      " is not a port range such as 30000-32767");
    return out;
}

base::Task<BitmapClaim> claim_in_bitmap(kvstore::Client& store, std::string key, bool dry_run) {
    const int port = port_of_key(key);
    if (port < 0) co_return BitmapClaim::kNotShared;
    CO_TRY(const bool is_shared, co_await has_kube_apiserver(store));
    if (!is_shared) co_return BitmapClaim::kNotShared;
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        CO_TRY(PortBitmap bitmap, co_await read_bitmap(store));
        if (!bitmap.range.contains(port)) co_return BitmapClaim::kNotShared;
        if (!bitmap.set(port, true)) co_return BitmapClaim::kTaken;
        if (dry_run) co_return BitmapClaim::kClaimed;
        CO_TRY(const auto written, co_await store.txn(bitmap.update()));
        if (written.succeeded()) co_return BitmapClaim::kClaimed;
    }
    co_return base::unavailable(kContended);
}

base::Task<void> release_in_bitmap(kvstore::Client& store, std::set<std::string> keys) {
    std::erase_if(keys, [](const auto& key) { return port_of_key(key) < 0; });
    if (keys.empty()) co_return base::Status();
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        CO_TRY(PortBitmap bitmap, co_await read_bitmap(store));
        bool changed = false;
        for (const auto& key : keys)
            changed = bitmap.set(port_of_key(key), false) || changed;
        if (!changed) co_return base::Status();
        CO_TRY(const auto written, co_await store.txn(bitmap.update()));
        if (written.succeeded()) co_return base::Status();
    }
    co_return base::unavailable(kContended);
}

}  // namespace apiserver
