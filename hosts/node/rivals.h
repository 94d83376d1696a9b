#pragma once
// Rivals: two clusters of one family (lineage.h) that both keep running, because the earlier one
// had a quorum when the later one was created. Their members learn of each other by exchanging
// LineageMessages, until `coxctl recover --keep-this-cluster` stops one of the two.
//
// Pure, except for the functions that take a directory or files, which block.

#include <optional>
#include <string>
#include <vector>

#include "hosts/node/lineage.h"
#include "hosts/node/master_host.h"

namespace tools {

// A POST to the client port or the API port. Both bodies are a LineageMessage.
inline constexpr std::string_view kLineagePath = "/coxswain/v1/node/lineage";

struct LineageMessage : Lineage {
    std::string cluster;  // the ID in hex of the cluster that has this lineage
    std::string nonce;    // in a request
    // In a response to another cluster, if the member keeps serving: see seal_claim().
    std::string claim;
};
BOOST_DESCRIBE_STRUCT(LineageMessage, (), (epochs, restore, cluster, nonce, claim))

// Where to post for the member with that client URL: there, and to the API port of its host, which
// firewalls leave open. All nodes of a cluster have the same API port.
std::vector<std::string> lineage_urls(const MasterHost& host, const std::string& client_url);

struct Rival {
    std::string cluster;  // its ID in hex
    std::string family;
    std::int64_t number = 0;           // of its latest epoch
    std::vector<std::string> members;  // the client URLs that are known
    // It is the earlier cluster, and has a quorum. The VIP is then its own.
    bool keeps_vip = false;
    std::string key_file;  // which of this host's cluster keys it has
    std::string nonce;     // only in a claim

    friend bool operator==(const Rival&, const Rival&) = default;
};
BOOST_DESCRIBE_STRUCT(Rival, (), (cluster, family, number, members, keeps_vip, key_file, nonce))

// How a member describes its own cluster in response to the request with `own.nonce`.
base::Result<std::string> seal_claim(const Rival& own, const std::string& cluster_key);
// Nullopt unless the claim responds to `nonce`, and one of the host's keys has sealed it. A cluster
// whose key was revoked does not keep the VIP.
std::optional<Rival> open_claim(const std::string& claim, const std::string& nonce,
                                const hosts::HostFiles& files);

// Those that the running member with this data directory knows of.
std::vector<Rival> read_rivals(const std::string& data_dir);
base::Status write_rivals(const std::string& data_dir, const std::vector<Rival>& rivals);

}  // namespace tools
