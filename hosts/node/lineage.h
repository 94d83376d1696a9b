#pragma once
// Lineage: the recoveries, restores and promotions that have led to a cluster. Each of them adds an
// epoch to the data that it creates, so the lineage is in every member and every snapshot of that
// cluster. The cluster that `coxctl init` creates has none. Of two clusters that have the same
// cluster.key and the same family, the one with the later epoch has replaced the other, if that had
// no quorum at the time (outages.h). Otherwise they are rivals (rivals.h), and the choice between
// them is one more epoch of the cluster that stays.
//
// A restore in place keeps the cluster, so its epoch is ordered by revision. It is written once all
// members have the restored data, because the restore can be abandoned until then.
//
// Pure, except for the functions that take a directory, which block.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "hosts/system/described_json.h"

namespace tools {

// Its value is a Lineage as JSON.
inline constexpr const char* kLineageKey = "/coxswain/lineage";
inline constexpr const char* kKeepCommand = "coxctl recover --keep-this-cluster";

// A cluster's ID as an epoch has it.
std::string cluster_text(std::uint64_t cluster);

struct Epoch {
    // Higher than that of every epoch that the command knew of, and at least `time`, which orders
    // two restores of the same snapshot.
    std::int64_t number = 0;
    std::string cluster;  // the ID in hex of the cluster that it has created or chosen
    std::string family;   // empty, except in a drill and its successors
    std::string command;
    std::string node;
    std::string client_url;                   // of that node
    std::int64_t time = 0;                    // Unix time on that node
    std::vector<std::string> former_members;  // the client URLs of the cluster that it replaces
    // Only of a restore in place: the data from before it has lower revisions.
    std::int64_t revision = 0;
    std::string stops;        // only of a choice: the rival's ID
    bool ends_drill = false;  // this or an earlier one has made a drill's data a real cluster
    std::string seal;         // all of the above, sealed with cluster.key, in base64

    // Whether a member of that cluster, for which this is a successor, stops even with a quorum.
    bool is_binding_on(std::uint64_t id) const { return revision > 0 || stops == cluster_text(id); }
    // A clause that says what has replaced a node's cluster.
    std::string text() const;
    // The sentence that says what to do on that node.
    std::string cure() const;
};
BOOST_DESCRIBE_STRUCT(Epoch, (),
                      (number, cluster, family, command, node, client_url, time, former_members,
                       revision, stops, ends_drill, seal))

struct Lineage {
    std::vector<Epoch> epochs;  // the latest last
    Epoch restore;              // the cluster's latest restore in place, if it has a seal

    // An empty text is an empty lineage. DataLoss if it is malformed.
    static base::Result<Lineage> decode(std::string_view text);

    // An empty epoch if there is none.
    Epoch latest() const { return epochs.empty() ? Epoch() : epochs.back(); }
    bool is_sealed_with(const std::string& cluster_key) const;

    // Numbers and seals `next`, and appends it. `next.number` is a lower bound. With `is_drill`,
    // it begins a family of its own instead, which replaces no cluster.
    base::Status extend(Epoch next, const std::string& cluster_key, bool is_drill = false);

    // Seals `next` as `restore`.
    base::Status note_restore(Epoch next, const std::string& cluster_key);

    // The epochs of `other` that are later than data with this lineage, that cluster ID and that
    // revision, the latest last. Only an epoch that is sealed with `cluster_key` counts.
    std::vector<Epoch> successors_in(const Lineage& other, std::uint64_t cluster,
                                     std::int64_t revision, const std::string& cluster_key) const;
};
BOOST_DESCRIBE_STRUCT(Lineage, (), (epochs, restore))

// Records in a member's data directory that `successor` has replaced its cluster.
base::Status mark_replaced(const std::string& data_dir, std::uint64_t cluster,
                           const Epoch& successor);
// That successor, for as long as the directory holds the data of the same cluster.
std::optional<Epoch> replaced_by(const std::string& data_dir);
// FailedPrecondition with the cure if there is one. Its detail is a MemberRemoved.
base::Status check_not_replaced(const std::string& data_dir);

}  // namespace tools
