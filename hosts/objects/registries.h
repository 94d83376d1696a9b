#pragma once
// How the workers' containerd reaches registries: the settings `registries`, `registry-proxy` and
// `registry-no-proxy`. They may have passwords, so the workers get them in a Secret.

#include <boost/describe/class.hpp>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

struct Config;

// Of a registry or a mirror.
struct RegistryAccess {
    std::string username;
    std::string password;
    std::string ca;  // PEM
    bool skips_verification = false;

    bool operator==(const RegistryAccess&) const = default;
};
BOOST_DESCRIBE_STRUCT(RegistryAccess, (), (username, password, ca, skips_verification))

struct Registries {
    std::map<std::string, std::vector<std::string>> mirrors;  // URLs, by a registry's HOST[:PORT]
    std::map<std::string, RegistryAccess> hosts;              // by HOST[:PORT]
    std::string proxy;                                        // a URL, or ""
    std::vector<std::string> no_proxy;

    // Root makes paths and configuration of these values. InvalidArgument quotes no password. Pure.
    base::Status check() const;
    bool operator==(const Registries&) const = default;
};
BOOST_DESCRIBE_STRUCT(Registries, (), (mirrors, hosts, proxy, no_proxy))

// Reads the file of the setting `registries`, which has the format of k3s' registries.yaml, and the
// CAs that it names. InvalidArgument names the setting and the field. Blocking; any thread.
base::Result<Registries> read_registries(const Config& config);

// The HOST[:PORT] of an http or https URL; "" for any other text. Pure.
std::string mirror_host(const std::string& url);

}  // namespace tools
