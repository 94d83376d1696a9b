#pragma once
// RoleChannel: a page of memory that `coxswain server` shares with the process of one supervised
// role (the controllers or the scheduler). It tells the role how to reach the API, without a
// secret on its command line, and it tells the supervisor whether the role's loop runs, which
// standing conditions it has, and what the role was working on when it died.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/activity.h"
#include "base/candidate.h"
#include "base/conditions.h"
#include "base/result.h"

namespace tools {

// A role that runs only on the elected member.
struct ElectedRole {
    const char* name;       // in logs and metrics; the role's process runs `coxswain __NAME`
    const char* component;  // its Lease and field manager; its user is system:COMPONENT
};
inline constexpr ElectedRole kControllersRole{"controllers", "kube-controller-manager"};
inline constexpr ElectedRole kSchedulerRole{"scheduler", "kube-scheduler"};

// How a role's process reaches the API server of its member (tools/coxswain/role_listener.h).
struct RoleAccess {
    std::uint16_t port = 0;  // on 127.0.0.1
    std::string secret;      // kRoleSecretChars long
};
inline constexpr std::size_t kRoleSecretChars = 64;
inline constexpr std::size_t kMaxQuarantined = 64;  // for each role

class RoleChannel {
  public:
    // The descriptor under which a role's process inherits the page.
    static constexpr int kInheritedFd = 3;

    // In the supervisor, for one run of a role, which skips the activities `quarantined`. `uuid`
    // completes the member's identity in leader elections.
    static base::Result<std::unique_ptr<RoleChannel>> create(
        const RoleAccess& access, const std::vector<std::string>& quarantined,
        std::string_view uuid);
    // In the role's process, which is killed from then on when its supervisor ends.
    // FailedPrecondition when no supervisor started this process.
    static base::Result<std::unique_ptr<RoleChannel>> inherit();
    ~RoleChannel();
    RoleChannel(const RoleChannel&) = delete;
    RoleChannel& operator=(const RoleChannel&) = delete;

    int fd() const { return fd_; }
    RoleAccess access() const {
        return {page_->port, std::string(page_->secret, kRoleSecretChars)};
    }
    std::string_view uuid() const { return {page_->uuid, base::kUuidChars}; }
    // The role's loop counts this up every second.
    std::atomic<std::uint64_t>& heartbeats() { return page_->heartbeats; }
    base::ActivityRecord& activity() { return page_->activity; }
    // The role's side: rendered metrics for the server's /metrics. Text that does not fit is
    // dropped.
    void publish_metrics(std::string_view text) { page_->metrics.write(text); }
    // The supervisor's side: the last such text; nullopt if the role was writing it.
    std::optional<std::string> published_metrics() const { return page_->metrics.read(); }
    // The role's side: its current conditions count as the supervisor's own until the next call.
    void publish_status();

  private:
    // One process writes it, and the other reads it.
    struct SharedText {
        void write(std::string_view text);
        std::optional<std::string> read();

        std::atomic<std::uint64_t> version;  // odd while the text changes
        std::atomic<std::size_t> size;
        char bytes[1 << 20];  // takes memory only as far as it is used
    };
    struct Page {
        int supervisor_pid;
        std::uint16_t port;
        char secret[kRoleSecretChars];
        char uuid[base::kUuidChars];
        std::atomic<std::uint64_t> heartbeats;
        base::ActivityRecord activity;
        base::ActivityRecord quarantined[kMaxQuarantined];
        SharedText metrics;
        SharedText status;
    };
    RoleChannel(int fd, Page* page) : fd_(fd), page_(page) {}
    // Takes over `fd`, also on failure.
    static base::Result<std::unique_ptr<RoleChannel>> map(int fd);

    int fd_;
    Page* page_;
    std::optional<base::ConditionSource> conditions_;  // in the supervisor
};

}  // namespace tools
