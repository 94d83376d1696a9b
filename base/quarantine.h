#pragma once
// The activities (activity.h) that this process skips, because they have crashed its predecessors.

#include <set>
#include <string>

#include "base/activity.h"

namespace base {

// Written only before the threads that have activities start.
inline std::set<std::string, std::less<>> g_quarantined_activities;

// Whether the calling thread must skip the Activity that it has just begun.
inline bool is_quarantined() {
    return !g_quarantined_activities.empty() &&
           g_quarantined_activities.contains(current_activity().text());
}

}  // namespace base
