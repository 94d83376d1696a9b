#pragma once
// Standing conditions: what this process keeps failing to do, since when, and the last error.
//
// A component reports the result of each attempt, directly or through Retry. A condition stands
// once the failures have lasted for its type's grace period. It ends with the next success, or when
// no attempt has failed for its type's lifetime. The table in conditions.cc has both times.
//
// The table of conditions is shared by the whole process. It only describes: no component may base
// a decision on it, which keeps simulations deterministic. Any thread; nothing here fails.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace base {

class Registry;

enum class ConditionType : std::uint8_t {
    kAdmissionWebhook,
    kAuditLog,
    kAuditWebhook,
    kAuthenticationWebhook,
    kAuthorizationWebhook,
    kBlockingAuditWebhook,
    kClock,
    kConversionWebhook,
    kDataDirectory,
    kDerivedObjects,
    kHostFiles,
    kInformer,
    kKmsPlugin,
    kManifests,
    kMemory,
    kNamespace,
    kNoFsync,
    kNodePorts,
    kPodCidrs,
    kPort,
    kReload,
    kServiceIps,
    kSlowDisk,
    kSnapshot,
    kSplitCluster,
    kUpload,
    kWatchCache,
};

// It describes itself, so that a reader of another release can print it.
struct Condition {
    std::string type;        // a stable name, such as "audit-webhook"
    std::string problem;     // a predicate for the node's name, such as "cannot listen on a port"
    std::string cure;        // full sentences
    bool is_error = false;   // requests fail, or backups are lost; otherwise it is a warning
    std::int64_t since = 0;  // Unix time of the first failure; 0 if it is unknown
    // These two may name tenants' objects, so only authenticated callers may see them.
    std::string subject;  // which one of its type; may be empty
    std::string error;    // the last one; may be empty

    // A condition of that type, without a time and an error.
    static Condition of(ConditionType type, std::string subject = {});
    bool is(ConditionType wanted) const;
    // The problem, the subject, the time and the error, as a predicate.
    std::string text() const;
};

// Further subjects of a type are dropped until one has ended.
inline constexpr std::size_t kMaxConditionsOfType = 8;
// Longer subjects and errors are cut.
inline constexpr std::size_t kMaxConditionTextBytes = 300;

// `error` must not contain secrets, or the body of another server's response. URLs in it lose their
// paths, and bytes other than printable ASCII become "?".
void report_failure(ConditionType type, std::string_view subject, std::string_view error);
// Also for a subject that no longer exists. It takes no lock unless the type has recent failures.
void report_success(ConditionType type, std::string_view subject = {});

template <class T>
void report_attempt(ConditionType type, std::string_view subject, const Result<T>& result) {
    result ? report_success(type, subject) : report_failure(type, subject, result.error().message);
}

// Those of this process, ordered by type and subject, and then those of each ConditionSource.
std::vector<Condition> standing_conditions();

// Adds the gauge coxswain_standing_conditions, with one series for each type.
void add_condition_metrics(Registry* registry);

// `text` with each URL cut after its host, because the path of a webhook's URL may be a secret.
std::string without_url_paths(std::string text);

// While it exists, the conditions of a child process count as this process's own. `read` runs on
// any thread, one call at a time, and must not call the functions above.
class ConditionSource {
  public:
    explicit ConditionSource(std::function<std::vector<Condition>()> read);
    ~ConditionSource();
    ConditionSource(const ConditionSource&) = delete;
    ConditionSource& operator=(const ConditionSource&) = delete;

  private:
    std::function<std::vector<Condition>()> read_;
};

// The exponential back-off of one retry loop, and the condition that its failures publish. The
// caller does the waiting. One thread at a time. Destroying it does not end the condition.
class Retry {
  public:
    struct Pauses {
        Millis first;
        Millis longest = std::chrono::hours(24);
        int growth_percent = 200;
    };

    // Without a condition: for polls, and for failures that the caller returns or reports itself.
    explicit Retry(Pauses pauses) : pauses_(pauses) {}
    Retry(Pauses pauses, ConditionType type, std::string subject = {})
        : pauses_(pauses), type_(type), subject_(std::move(subject)) {}

    // Reports the failure, and returns next_pause().
    Millis failed(std::string_view error);
    // Ends the condition, and starts over.
    void succeeded();

    // The time to wait before the next attempt. The following pause grows from this one.
    Millis next_pause(Millis at_most = Millis::max());
    // Makes the next pause the first one again.
    void start_over() { last_ = Millis(0); }

  private:
    Pauses pauses_;
    std::optional<ConditionType> type_;
    std::string subject_;
    Millis last_{0};
};

}  // namespace base
