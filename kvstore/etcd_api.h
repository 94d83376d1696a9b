#pragma once
// Lets a ReplicatedStore serve the etcd v3 API, so that coxctl, etcdctl and etcd's client libraries
// work with it. This is the library coxswain-etcd.

#include <string>

#include "kvstore/replicated.h"

namespace kvstore {

struct EtcdApiOptions {
    // At which clients reach this member. The rules of the peers' URLs apply, and with https a
    // client needs a certificate from `tls.ca`.
    std::string url;
    std::string listen;  // IP:PORT; default: the URL's host, which must then be an IP address
};

// Returns the value for ReplicatedOptions::etcd_api. ReplicatedStore::open() reports its errors.
decltype(ReplicatedOptions::etcd_api) serve_etcd_api(EtcdApiOptions api);

}  // namespace kvstore
