#pragma once
// What a thread is working on. A crash report names it (base/crash.h), and so does the supervisor
// of a process that has crashed or hung.

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

namespace base {

// Written by one thread. Another process may read it once the writer is dead.
struct ActivityRecord {
    std::uint32_t size = 0;
    char bytes[508] = {};

    // Safe on a record that the crashed writer has corrupted.
    std::string_view text() const;
    // Replaces the text with the concatenated `parts`, as far as they fit.
    void assign(std::initializer_list<std::string_view> parts);
};

// Makes the calling thread record into `record`, which outlives the thread's work.
void record_activity_in(ActivityRecord* record);

// Outside of an Activity, a thread works for its current account (base/account.h), which changes
// too often to be recorded. `describe` names that account's work when current_activity() needs it.
// It must neither allocate nor lock, and must leave out credentials. One for the process.
void describe_accounts_with(void (*describe)(ActivityRecord* out));

// Of the calling thread; empty if it is not known. Async-signal-safe.
ActivityRecord current_activity();

// For tests: with COXSWAIN_FAILPOINT=ACTION:TEXT in the environment, the thread fails here if its
// activity is TEXT. The actions are abort, hang and overflow (of the stack). Semicolons separate
// several. Each Activity begins with this call.
void check_failpoint();

// Sets the thread's activity to the concatenated `parts` until the scope ends. In a coroutine,
// other work replaces it at each suspension unless an ActivityPause covers that suspension.
class Activity {
  public:
    template <class... Parts>
    explicit Activity(const Parts&... parts) {
        begin({std::string_view(parts)...});
    }
    ~Activity();
    Activity(const Activity&) = delete;
    Activity& operator=(const Activity&) = delete;

  private:
    static void begin(std::initializer_list<std::string_view> parts);
};

// Clears the thread's activity, and restores it when the scope ends.
class ActivityPause {
  public:
    ActivityPause();
    ~ActivityPause();
    ActivityPause(const ActivityPause&) = delete;
    ActivityPause& operator=(const ActivityPause&) = delete;

  private:
    std::string paused_;
};

}  // namespace base
