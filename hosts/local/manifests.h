#pragma once
// The objects and nodes that a local cluster gets at its start. Blocking; main thread.

#include <string>
#include <vector>

#include "hosts/local/cluster.h"

namespace tools {

struct Manifest {
    std::string origin;  // for errors
    std::string api_version;
    std::string kind;
    std::string namespace_name;
    std::string name;  // "" if it has only a generateName
    boost::json::value json;
    bool is_optional = false;  // dumped or implied: if it is rejected, it is skipped
    bool is_custom = false;    // its kind needs a CRD
};

// What `coxswain simulate` takes.
struct FixtureSources {
    std::vector<std::string> manifests;  // paths
    std::vector<std::string> pools;      // YAML
    std::string scenario;                // a path, or ""
};

struct ClusterFixture {
    // Runs coxswain, and prints on stderr what it has left out. An error names the file.
    static base::Result<ClusterFixture> read(const FixtureSources& sources);

    std::vector<Manifest> manifests;
    std::map<std::string, std::string> nodes;  // as ClusterOptions::shaped_nodes
};

// With server-side apply, or else as kubectl create would. An object may precede its Namespace or
// its CRD, because those that fail are retried while others succeed. Admission webhooks come last,
// since their servers do not run yet. An error names the file and the object.
base::Status apply_manifests(const Cluster& cluster, std::vector<Manifest> manifests);

// Lets a process on this machine serve the webhooks of a local cluster's manifests.
// Writes tls.crt, tls.key and ca.crt for 127.0.0.1 into `directory`, which it creates. Each
// admission or conversion webhook in `manifests` that names a Service gets that CA, and a URL with
// its path on `port` of that address. Returns the number of those webhooks.
base::Result<int> redirect_webhooks(std::uint16_t port, const std::string& directory,
                                    std::vector<Manifest>* manifests);

}  // namespace tools
