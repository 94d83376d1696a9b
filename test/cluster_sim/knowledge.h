#pragma once
// What the controllers can know: which revision each informer has delivered, and when each actor's
// current work began. The invariants excuse a decision by this alone, never by the mere fact of a
// fault. It describes the newest controller manager, since fencing rejects the others' writes.

#include <map>
#include <string>
#include <vector>

#include "test/cluster_sim/state.h"

namespace cluster_sim {

// One write to the datastore. The default one is older than every other.
struct Mark {
    std::string kind;
    std::int64_t revision = 0;
    Time at;
};
// Of a change that is being made now.
Mark mark_of(const Change& change);

class Knowledge {
  public:
    // An informer has begun a list. Controllers that need it wait for its first one.
    void listing(std::string_view kind);
    // An informer's cache now has everything up to `revision`.
    void delivered(std::string_view kind, std::int64_t revision);
    void request_began(const std::string& actor);
    // `error` is null after a success.
    void request_ended(const std::string& actor, const base::Error* error);
    void crashed() { has_crashed_ = true; }

    // Whether the actor's requests that are under way may rest on a cache without that write.
    // Code takes no virtual time, so one sync is an unbroken chain of requests.
    bool decided_without(const std::string& actor, const Mark& mark) const;
    // The same, for a write that was made before that chain began.
    bool has_missed(const std::string& actor, const Mark& mark) const;
    // Whether the actor may still have to react to that write: its informer has not delivered it,
    // or did so within the last 500 ms, or the actor has not started, is busy, or backs off.
    bool may_not_have_reacted(const std::string& actor, const Mark& mark) const;

  private:
    struct Activity {
        int under_way = 0;
        Time began;  // the chain of requests
        Time ended;  // its last one
        Time failing_since;
        Time retries_until;
    };
    // Time::max() if it is not delivered yet.
    Time seen_at(const Mark& mark) const;
    Time decided_at(const std::string& actor) const;

    // By kind: when each revision was delivered.
    std::map<std::string, std::map<std::int64_t, Time>, std::less<>> deliveries_;
    std::map<std::string, Activity> actors_;
    Time synced_;  // the last first list
    bool has_crashed_ = false;
};

}  // namespace cluster_sim
