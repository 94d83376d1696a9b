#pragma once
// The rule by which a node follows the specification: it runs the committed one, unless the rollout
// that is in progress has given it another. Pure.

#include <boost/describe/class.hpp>

#include "hosts/keys/keyring.h"
#include "hosts/settings/spec.h"

namespace tools {

// A rollout that has begun, and is neither committed nor undone.
struct RolloutRecord {
    std::string id;       // empty: there is none. A rollout that replaces another keeps its ID
    std::string command;  // for people
    std::string source;   // NODE:PATH of the file, and its operator
    Spec to;
    bool resets_overrides = false;
    bool restarts_all = false;

    friend bool operator==(const RolloutRecord&, const RolloutRecord&) = default;
};
BOOST_DESCRIBE_STRUCT(RolloutRecord, (), (id, command, source, to, resets_overrides, restarts_all))

// A key of StoredSpec::unfinished.
inline constexpr const char* kRestoreCommand = "coxctl restore --in-place";

struct StoredSpec {
    Spec spec;
    std::int64_t version = 1;  // counts its changes
    std::string source;        // of the last change
    RolloutRecord rollout;
    // The records of the other operations that have begun (engine/joint_change.h), by command.
    std::map<std::string, std::vector<std::string>> unfinished;
    // Service account issuers, each with the Unix time until which pods may still use its tokens.
    std::map<std::string, std::int64_t> former_issuers;

    static base::Result<StoredSpec> from(const hosts::Keyring& keyring);
    void write_to(hosts::Keyring* keyring) const;
    // Updates `former_issuers` after a change of `spec`.
    void note_former_issuers(const Spec& before, std::int64_t now);
    // Ends the rollout `own`, which began at the specification `from`. It can be repeated. Aborted
    // if another rollout has replaced it.
    base::Status finish(const RolloutRecord& own, const Spec& from, bool commits);
};
BOOST_DESCRIBE_STRUCT(StoredSpec, (), (version, source, rollout, unfinished, former_issuers))

// In the host directory. It tells the specification's values in config.yaml from manual edits. A
// node extends it before it changes config.yaml, so the two files need not change atomically.
inline constexpr const char* kAppliedFile = "config.applied";

struct AppliedSpec {
    // Values of `changed_by` besides the ID of a rollout.
    static constexpr const char* kItself = "itself";
    // An earlier release's coxctl, or one that cannot write to the datastore.
    static constexpr const char* kUnrecorded = "unrecorded";

    std::vector<Spec> bases;  // the resolved specifications whose values config.yaml may have
    std::string changed_by;   // empty once the node has settled on the committed one
    std::string
        given;  // the digest of the config.yaml of that change, which may have been reverted

    // Call it before config.yaml, which has the settings `own`, is replaced with `config` to follow
    // `target`.
    void extend(const Spec& own, const std::string& config, Spec target, std::string by);

    friend bool operator==(const AppliedSpec&, const AppliedSpec&) = default;
};
BOOST_DESCRIBE_STRUCT(AppliedSpec, (), (bases, changed_by, given))

// The text `config` with the values of `target`. A value that none of `bases` has is a manual edit,
// and stays.
base::Result<std::string> converged(std::string config, const std::vector<Spec>& bases,
                                    const Spec& target);

struct FollowInput {
    std::string config;  // that the server runs
    AppliedSpec applied;
    bool is_on_trial = false;
    Spec committed;          // resolved; from a linearizable read, like the next two
    std::string rollout;     // the ID of the one in progress
    bool is_locked = false;  // a command holds the ClusterLock
};

enum class FollowStep : std::uint8_t {
    kKeep,     // a rollout is in charge of this node
    kSettle,   // it runs the committed specification: end any trial, and make that the only base
    kCatchUp,  // it must not serve: put the converged() file on trial, and restart
};

FollowStep next_follow_step(const FollowInput& in);

}  // namespace tools
