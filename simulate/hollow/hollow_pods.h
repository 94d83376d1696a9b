#pragma once
// What a hollow node says of its pods, as their kubelet would. Pure.

#include <chrono>
#include <optional>
#include <string>

#include "api/proto/core_v1_pod.pb.h"
#include "api/v1.h"

namespace tools {

using WallTime = std::chrono::system_clock::time_point;

// How a container exits that is told to stop and does not.
inline constexpr int kKilled = 137;

// Running and ready, with this address unless the pod has one. Of a pod that runs already: what
// became of its spec, whose containers begin anew where their image is another one.
void set_running(api::core::Pod* pod, const std::string& pod_ip, const std::string& host_ip,
                 WallTime now);
// Its containers run, but fail their readiness probes.
void set_unready(api::core::Pod* pod, WallTime now);
// Whether its status is about its present spec.
bool is_reported(const api::core::Pod& pod);

// Annotations by which a pod says how long it runs ("5s") and how its containers exit. Without them
// the pods of Jobs exit with 0 at once, and all others run on.
inline constexpr const char* kRunFor = "hollow/run-for";
inline constexpr const char* kExitCode = "hollow/exit-code";
// How its first init container exits; "0" without it.
inline constexpr const char* kInitExitCode = "hollow/init-exit-code";

struct HollowCourse {
    bool ends = false;
    std::chrono::milliseconds run_for{0};
    int exit_code = 0;
    // Its containers begin anew when they fail.
    bool restarts = false;
};
// `only_jobs_end`: see HollowNodesOptions.
HollowCourse course_of(const api::core::Pod& pod, bool only_jobs_end = true);
// Since when it does what it does; of a pod that runs.
WallTime running_since(const api::core::Pod& pod);
// When it has been active for as long as it may.
std::optional<WallTime> deadline_of(const api::core::Pod& pod);
// All containers have exited so.
void set_ended(api::core::Pod* pod, int exit_code, WallTime now);
void set_past_deadline(api::core::Pod* pod, WallTime now);
// They have, and run again.
void set_restarted(api::core::Pod* pod, int exit_code, WallTime now);

// 0 when its init containers succeed.
int init_exit_code(const api::core::Pod& pod);
// When the first one failed last; nothing before it has.
std::optional<WallTime> init_failed_at(const api::core::Pod& pod);
// It did, and nothing else begins: for good where nothing is restarted.
void set_init_failed(api::core::Pod* pod, const std::string& host_ip, WallTime now);

// Its node has not taken it, as a kubelet says of ports that are in use.
void set_ports_taken(api::core::Pod* pod, WallTime now);

}  // namespace tools
