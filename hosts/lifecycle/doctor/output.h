#pragma once
// The output that the diagnoses of hosts and of local clusters share.

#include <map>
#include <string>

#include "hosts/lifecycle/doctor/doctor.h"

namespace tools {

// The verdict, the findings and the unfinished checks. Pure.
boost::json::value diagnosis_json(const Diagnosis& diagnosis);

// Writes `files`, by name, as a gzipped tar archive that only its owner can read. In those whose
// names end with "log", URLs lose their paths, which may be secrets.
base::Status write_support_archive(const std::map<std::string, std::string>& files,
                                   const std::string& path);

}  // namespace tools
