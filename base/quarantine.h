#pragma once
// The activities (activity.h) that this process skips, because they have crashed its predecessors.

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/activity.h"

namespace base {

// The fields of an activity about an object: "[CONTROLLER: ]STEP [KIND ]KEY". Only the key is a
// user's text, and it comes last, so no name can pass for another field.
struct ObjectActivity {
    enum class Step { kHandling, kIndexing, kScheduling, kSyncing };

    std::string_view controller;  // empty: all of them, or the scheduler
    Step step = Step::kSyncing;
    std::string_view kind;  // empty for a sync
    std::string_view key;

    // Views into `text`. Nullopt for any other activity.
    static std::optional<ObjectActivity> parse(std::string_view text);
};

// Filled before the threads that have activities start. Only the controllers' process removes any,
// on its one such thread.
inline std::set<std::string, std::less<>> g_quarantined_activities;

// Whether the calling thread must skip the Activity that it has just begun.
inline bool is_quarantined() {
    return !g_quarantined_activities.empty() &&
           g_quarantined_activities.contains(current_activity().text());
}

}  // namespace base
