#pragma once
// The cluster's record of the objects that crash a controller or the scheduler. After two crashes
// in the same activity (base/activity.h) within ten minutes, on any members, all skip it for a day.
// Runs on the loop of `store`, which outlives the tasks.

#include <string>
#include <vector>

#include "kvstore/client.h"

namespace tools {

// ROLE/ACTIVITY follows. Deleting the key ends the quarantine.
inline constexpr const char* kQuarantinePrefix = "/coxswain/quarantine/";
// The same for each crash of the last ten minutes.
inline constexpr const char* kCrashPrefix = "/coxswain/crashes/";

struct RoleCrash {
    std::string role;
    std::string activity;
};

// Returns the activity that is now in quarantine, or "". Only a base::ObjectActivity can be. An
// object that has crashed the handlers of two controllers is hidden from all, since each further
// one would take two more crashes.
base::Task<std::string> record_crash(kvstore::Client* store, RoleCrash crash);

// The role's quarantined activities, as this member knows them.
base::Task<std::vector<std::string>> read_quarantine(kvstore::Client* store, std::string role);

}  // namespace tools
