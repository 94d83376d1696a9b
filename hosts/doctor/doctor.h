#pragma once
// `coxctl doctor`. gather_facts() looks at the cluster as a client does, and diagnose() judges what
// it saw.

#include <string>
#include <vector>

#include "hosts/doctor/facts.h"
#include "hosts/doctor/finding.h"
#include "hosts/doctor/member_state.h"

namespace tools {

struct DoctorOptions {
    base::Millis timeout{5000};
    // Only what each member knows about itself. That scans no data, and writes nothing.
    bool is_quick = false;
    bool allows_for_latency = false;  // extends `timeout` by 100 linearizable reads, up to 55 s
};

// Needs no quorum. Blocks for about `options.timeout` at most.
Facts gather_facts(const MasterHost& host, const DoctorOptions& options);

struct Diagnosis {
    // Errors come first. A check that failed is a finding too, unless it is `unfinished`.
    std::vector<Finding> findings;
    // What could not be read in full, such as "the data of cp1" within the timeout.
    std::vector<std::string> unfinished;
    // What was not attempted, because a finding or the cluster's setup prevents it.
    std::vector<std::string> skipped;
};

// These are pure.
Diagnosis diagnose(const Facts& facts);
std::vector<MemberState> member_states(const Facts& facts);
// Why a new cluster should not start from the data of `name`, and the safe way; or "".
std::string recovery_hazard(const Facts& facts, const std::string& name);

std::string findings_text(const std::vector<Finding>& findings);

// Prints the findings of a quick look to standard error, if there are any and this node runs. They
// do not stop a command, which may be the cure. `when` is such as "before the restart".
// Returns the members that it has seen.
std::vector<MemberState> print_checkup(const std::string& directory, std::string_view when);

// Writes a gzipped tar archive with the findings, the facts, the metrics and this node's log.
base::Status write_support_bundle(const MasterHost& host, Facts facts, const std::string& path);

// The output that the diagnoses of hosts and of local clusters share.

// The verdict, the findings, and what was not checked. Pure.
boost::json::value diagnosis_json(const Diagnosis& diagnosis);

// Each with its name and its content.
using SupportFiles = std::vector<std::pair<std::string, std::string>>;

// Writes `files` as a gzipped tar archive that only its owner can read. In those whose
// names end with "log", URLs lose their paths, which may be secrets.
base::Status write_support_archive(const SupportFiles& files, const std::string& path);

}  // namespace tools
