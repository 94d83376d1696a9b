#pragma once
// The datastore's simple requests, for the blocking client and the asynchronous one alike. Pure.

#include "kvstore/proto/rpc.pb.h"

namespace hosts {

// A linearizable read of `key`, or of the keys from it up to `end`, which is excluded.
inline etcdserverpb::RangeRequest range_of(std::string_view key, std::string end = {}) {
    etcdserverpb::RangeRequest out;
    out.set_key(std::string(key));
    out.set_range_end(std::move(end));
    return out;
}

// The same for all keys below `directory`, which ends with a slash.
inline etcdserverpb::RangeRequest range_below(const std::string& directory) {
    return range_of(directory, directory.substr(0, directory.size() - 1) + '0');
}

// `lease` is an ID, or 0 for none.
inline etcdserverpb::PutRequest put_of(std::string key, std::string value, std::int64_t lease = 0) {
    etcdserverpb::PutRequest out;
    out.set_key(std::move(key));
    out.set_value(std::move(value));
    out.set_lease(lease);
    return out;
}

inline etcdserverpb::DeleteRangeRequest deletion_of(std::string key, std::string end = {}) {
    etcdserverpb::DeleteRangeRequest out;
    out.set_key(std::move(key));
    out.set_range_end(std::move(end));
    return out;
}

inline etcdserverpb::LeaseGrantRequest lease_of(std::int64_t ttl_seconds) {
    etcdserverpb::LeaseGrantRequest out;
    out.set_ttl(ttl_seconds);
    return out;
}

}  // namespace hosts
