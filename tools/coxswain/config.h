#pragma once
// What the roles of `coxswain` derive from their Config, and the checks before they start.

#include <functional>
#include <optional>

#include "base/metric_filter.h"
#include "hosts/keys/host_files.h"
#include "hosts/settings/config_reader.h"
#include "hosts/system/errors.h"
#include "net/http.h"

namespace tools {

// True for 127.0.0.0/8, ::1 and "localhost".
bool is_loopback(const std::string& host);
// InvalidArgument names the flag.
base::Status check_file(const std::string& path, const char* flag_name);

// Checks that need more than one flag: addresses, files, that --insecure stays on loopback. Names
// the flag.
base::Status validate(const Config& config, Commands commands);

// What follows from other flags: the limits of TLS, certificates of its own, and the address that
// others are told where the one to listen on is all of them. To be called once, before validate().
// Unavailable when this host has no address but loopback's, or files cannot be written.
base::Status complete(ConfigReader& reader, Commands commands);

// --store, as a gRPC channel takes it. A scheme sets `*secure`. InvalidArgument names the flag.
base::Result<std::vector<net::Endpoint>> store_endpoints(const Config& config, bool* secure);

// By which others reach the etcd v3 API.
std::string client_url(const Config& config);

hosts::HostFiles host_files(const Config& config);

// When --snapshot-schedule wants a snapshot next, after a time; never: nullopt. InvalidArgument
// names the flag.
using Times = std::function<std::optional<std::chrono::system_clock::time_point>(
    std::chrono::system_clock::time_point)>;
base::Result<Times> snapshot_times(const StoreConfig& config);

// What --disabled-metrics, --allow-metric-labels and its manifest mean.
// It reads the manifest. InvalidArgument names the flag.
base::Result<base::MetricFilter> metric_filter(const Config& config);

// With --auto-tls, a single member without certificates creates a CA and its certificates at its
// first start, in `auto-tls` of the data directory. It renews those that expire within a month,
// and keeps the CA.

// Has the configuration name them, and lets clients in without a certificate, as etcd does.
// InvalidArgument where there are other members, or other certificates.
base::Status use_auto_tls(Config* config);
// The same files for the peer port, for etcd's --peer-auto-tls. InvalidArgument with a flag that
// would restrict the peers.
base::Status use_peer_auto_tls(Config* config);

}  // namespace tools
