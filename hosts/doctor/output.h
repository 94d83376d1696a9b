#pragma once
// The output that the diagnoses of hosts and of local clusters share.

#include <string>
#include <utility>
#include <vector>

#include "hosts/doctor/doctor.h"

namespace tools {

// The verdict, the findings, and what was not checked. Pure.
boost::json::value diagnosis_json(const Diagnosis& diagnosis);

// Each with its name and its content.
using SupportFiles = std::vector<std::pair<std::string, std::string>>;

// Writes `files` as a gzipped tar archive that only its owner can read. In those whose
// names end with "log", URLs lose their paths, which may be secrets.
base::Status write_support_archive(const SupportFiles& files, const std::string& path);

}  // namespace tools
