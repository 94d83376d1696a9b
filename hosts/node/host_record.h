#pragma once
// HostRecord: the command that is giving this host its node, or new data for it. It is a file in
// the host's directory, because the cluster may not exist yet, or have no quorum. Blocking.

#include <optional>
#include <string>

#include "hosts/system/described_json.h"

namespace tools {

inline constexpr const char* kHostRecordFile = "unfinished";

struct HostRecord {
    std::string command;
    // A digest of what the command was asked to create. Empty if the node existed before.
    std::string subject;
    std::string state;  // the state directory
    // Only the start remains. Until then, the files of a new node are incomplete and unused.
    bool is_prepared = false;
    bool adds_worker = false;  // which `coxctl start` would not do

    bool has_incomplete_files() const { return !subject.empty() && !is_prepared; }
    // The sentence that says how to continue.
    std::string cure() const;
    // FailedPrecondition, with that cure.
    base::Error error() const;
};
BOOST_DESCRIBE_STRUCT(HostRecord, (), (command, subject, state, is_prepared, adds_worker))

// Nullopt if there is none. A new node that has run counts as prepared, whoever has started it.
std::optional<HostRecord> read_host_record(const std::string& directory);
// Creates the directory if it is missing.
base::Status write_host_record(const std::string& directory, const HostRecord& record);
base::Status remove_host_record(const std::string& directory);

}  // namespace tools
