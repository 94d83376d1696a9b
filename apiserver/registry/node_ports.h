#pragma once
// Node port ranges, and the bitmap in which kube-apiserver allocates node ports. While a
// kube-apiserver serves the same datastore, that bitmap decides which Service gets a port. API
// loop.

#include <set>
#include <string>

#include "kvstore/client.h"

namespace apiserver {

struct PortRange {
    int first = 30000;
    int last = 32767;

    // "30000-32767", "30000+2767" or a single port. InvalidArgument otherwise.
    static base::Result<PortRange> parse(std::string_view text);
    bool contains(int port) const { return port >= first && port <= last; }
};

// Followed by the port; the value is the Service's "namespace/name".
inline constexpr std::string_view kNodePortPrefix = "/registry/ranges/servicenodeports/";
inline constexpr const char* kBitmapKey = "/registry/ranges/servicenodeports";

enum class BitmapClaim {
    kNotShared,  // no kube-apiserver is running, or the port is outside its range
    kClaimed,
    kTaken,
};
// Sets the bit of the node port with this allocation key, unless `dry_run`.
base::Task<BitmapClaim> claim_in_bitmap(kvstore::Client& store, std::string key, bool dry_run);
// Clears the bits of the node ports among these allocation keys. After a failure they stay set
// until kube-apiserver's repair loop finds them.
base::Task<void> release_in_bitmap(kvstore::Client& store, std::set<std::string> keys);

}  // namespace apiserver
