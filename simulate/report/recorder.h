#pragma once
// Recorder: derives the report of a run from the changes in the store. It sees every revision, so
// counts and extremes are exact. It keeps state for live objects, and lists of bounded length.

#include <map>
#include <optional>
#include <set>
#include <string>

#include "api/proto/core_v1_event.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "base/loop.h"
#include "simulate/input/input.h"
#include "simulate/model/mirror.h"
#include "simulate/report/usage.h"

namespace simulate {

class Recorder {
  public:
    // `mirror` has no nodes or pods yet. Both outlive it.
    Recorder(Mirror& mirror, Caveats& caveats);

    // By the name of a profile that runs.
    void add_scheduler(const std::string& name) { schedulers_.insert(name); }
    // The kinds that its metrics have had something to count of.
    const std::set<std::string>& subjects() const { return subjects_; }
    // Adds a point to the timelines. The first call is time zero: nothing before it is counted.
    void sample();
    // Adds its findings to the report of a run. Call it once, right after the last sample.
    void report(json::object* run);

  private:
    // A number of pods, with its extremes since the last sample.
    struct Level {
        int now = 0;
        int min = 0;
        int max = 0;
        // Sets whether the pod with this flag is counted.
        void set(bool* counted, bool counts);
    };
    struct PodState {
        bool pending = false;
        bool running = false;
        bool ready = false;
        bool started = false;
        bool disrupted = false;
        std::optional<double> unscheduled_since;
        json::array reasons;
        Usage::Share share;
    };
    struct Availability {
        int desired = 0;
        int ready = 0;
        bool available = false;
    };
    struct Workload {
        Availability state;
        int fewest_ready = 0;
        bool is_new = false;  // created by a step, and not available yet
        bool was_unavailable = false;
        double changed = 0;
        double unavailable_seconds = 0;
    };
    using WorkloadKey = std::pair<std::string, std::string>;  // kind and name

    double now() const;
    void count(const char* metric);
    bool has_room(const char* list, std::size_t size);
    void on_change(const api::ObjectPtr& before, const api::ObjectPtr& after);
    void on_pod(const api::core::Pod& pod, bool exists);
    void note_wait(const api::core::Pod& pod, PodState* state);
    void end_wait(const std::string& pod, const std::string& node, const char* outcome,
                  PodState* state);
    void note_disruption(const api::core::Pod& pod, PodState* state);
    void on_workload(const api::Message& object, bool exists, Availability state);
    void advance(Workload* workload) const;
    void end_workload(const WorkloadKey& key, Workload* workload);
    void on_event(const api::core::Event& event);

    std::set<std::string> schedulers_;
    std::set<std::string> subjects_;
    Caveats& caveats_;
    std::optional<base::SteadyTime> zero_;
    std::map<std::string, PodState> pods_;
    std::map<WorkloadKey, Workload> workloads_;
    std::set<std::string> terminating_namespaces_;
    Usage usage_;
    Level pending_;
    Level running_;
    Level ready_;
    std::map<std::string, double> metrics_;
    double total_wait_ = 0;
    int ended_waits_ = 0;
    std::map<std::string, json::array> timeline_;
    json::array waits_;
    json::array disruptions_;
    json::array workload_rows_;
    std::map<std::string, json::object> warnings_;  // by object and reason
};

}  // namespace simulate
