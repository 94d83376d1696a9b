#include "base/conditions.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <map>

#include "base/check.h"
#include "base/clock.h"
#include "base/guarded.h"
#include "base/metrics.h"

namespace base {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

struct ConditionRule {
    ConditionType type;
    const char* name;
    const char* problem;
    const char* cure;
    Millis grace;
    // Longer than the pause between two attempts. Where requests cause the attempts, it is how long
    // the last failure counts as news.
    Millis lifetime;
    bool is_error = false;
};

// For components that report each change, and not each attempt.
constexpr Millis kUntilSuccess = std::chrono::years(100);
constexpr const char* kWebhookCure = "Repair that webhook's server, or the route to it.";

constexpr ConditionRule kConditionRules[] = {
    {ConditionType::kAdmissionWebhook, "admission-webhook", "cannot call an admission webhook",
     kWebhookCure, seconds(0), minutes(2)},
    {ConditionType::kAuditLog, "audit-log", "cannot write the audit log",
     "Make the directory of audit-log-path writable, and free some space there.", seconds(0),
     minutes(10)},
    {ConditionType::kAuditWebhook, "audit-webhook", "cannot send events to the audit webhook",
     kWebhookCure, seconds(0), minutes(10)},
    {ConditionType::kAuthenticationWebhook, "authentication-webhook",
     "cannot call the token webhook", kWebhookCure, seconds(0), minutes(2)},
    {ConditionType::kAuthorizationWebhook, "authorization-webhook",
     "cannot call an authorization webhook", kWebhookCure, seconds(0), minutes(2)},
    {ConditionType::kBlockingAuditWebhook, "blocking-audit-webhook",
     "cannot send events to the audit webhook, which requests wait for",
     "Repair the audit webhook's server or the route to it, or set audit-webhook-mode to batch.",
     seconds(0), minutes(2), true},
    {ConditionType::kClock, "clock", "changes no certificate, because of its clock",
     "Run timedatectl set-ntp true on each control-plane node.", seconds(0), minutes(2)},
    {ConditionType::kConversionWebhook, "conversion-webhook",
     "cannot call the conversion webhook of a CRD", kWebhookCure, seconds(0), minutes(2)},
    {ConditionType::kDataDirectory, "data-directory", "cannot write to its data directory",
     "Free some space there if the disk is full. Otherwise, dmesg shows the errors of the disk.",
     seconds(0), kUntilSuccess},
    {ConditionType::kDerivedObjects, "derived-objects",
     "cannot update the objects that derive from the specification",
     "Correct that error. The node keeps trying.", minutes(1), minutes(2)},
    {ConditionType::kHostFiles, "host-files", "cannot renew its certificates and keys",
     "Correct that error in its host directory. The node keeps trying.", seconds(1), minutes(2)},
    {ConditionType::kInformer, "informer", "cannot list a resource for a controller",
     "List that resource with kubectl get -A, which prints the cause.", seconds(30), seconds(30)},
    {ConditionType::kKmsPlugin, "kms-plugin", "cannot use a KMS plugin",
     "Start that plugin, or repair its connection to the KMS.", seconds(2), minutes(1), true},
    // An object may need a few attempts, until its Namespace or its CRD exists.
    {ConditionType::kManifests, "manifests", "cannot apply the manifests of the specification",
     "Correct that object in the output of coxctl config get, and pass it to coxctl config apply.",
     seconds(10), minutes(2)},
    {ConditionType::kMemory, "memory", "has stored objects that approach its memory limit",
     "Delete objects, or raise memory-limit.", seconds(0), minutes(1)},
    {ConditionType::kNamespace, "namespace", "cannot finish deleting a namespace",
     "Run kubectl describe namespace for what remains. Start the controller that owns a finalizer, "
     "or else remove that finalizer.",
     seconds(0), minutes(1)},
    {ConditionType::kNoFsync, "no-fsync", "runs without fsync, so a power loss destroys its data",
     "Remove the setting unsafe-no-fsync, unless the data is disposable.", seconds(0),
     kUntilSuccess},
    {ConditionType::kNodePorts, "node-ports", "has no free node port for a new Service",
     "Delete Services, or extend service-node-port-range.", seconds(0), minutes(1)},
    {ConditionType::kPodCidrs, "pod-cidrs", "has no free pod CIDR for a Node",
     "Delete obsolete Nodes, or extend cluster-cidr.", seconds(0), kUntilSuccess},
    {ConditionType::kPort, "port", "cannot listen on a port",
     "Stop the program that uses that port, or change bind-address or the port's setting.",
     seconds(0), seconds(15)},
    {ConditionType::kReload, "reload", "has rejected a change to a configuration file",
     "Correct that file. The node's log has the reason, after \"cannot reload\".", seconds(0),
     kUntilSuccess},
    {ConditionType::kServiceIps, "service-ips", "has no free cluster IP for a new Service",
     "Delete Services, or create another ServiceCIDR.", seconds(0), minutes(1)},
    {ConditionType::kSlowDisk, "slow-disk", "cannot sync its Raft log within a second",
     "Stop the other load on that disk, or move the data directory to a faster one.", seconds(3),
     minutes(1)},
    {ConditionType::kSnapshot, "backup", "cannot save snapshots",
     "Correct that on this node. It tries again within five minutes.", seconds(0), kUntilSuccess},
    {ConditionType::kSplitCluster, "split-cluster",
     "serves beside a second cluster, after a recovery or a restore",
     "Run coxctl recover --keep-this-cluster on a node of the cluster that you want to keep. The "
     "other one then stops, and its nodes keep their data.",
     seconds(0), kUntilSuccess, true},
    {ConditionType::kUpload, "upload", "cannot upload snapshots",
     "Correct the bucket or the snapshot-s3 settings, and test them with coxctl snapshot save "
     "s3://BUCKET/PREFIX.",
     seconds(0), kUntilSuccess, true},
    {ConditionType::kWatchCache, "watch-cache", "cannot load the API server's watch cache",
     "Correct that error. The node keeps trying.", seconds(10), minutes(1)},
};

constexpr std::size_t kConditionTypes = std::size_t(ConditionType::kWatchCache) + 1;
static_assert(std::size(kConditionRules) == kConditionTypes);
static_assert(std::ranges::all_of(kConditionRules, [](const ConditionRule& rule) {
    return &rule == &kConditionRules[std::size_t(rule.type)];
}));

struct FailureRun {
    SteadyTime first;
    SteadyTime last;
    std::int64_t since = 0;
    std::string error;
};

using ConditionReader = std::function<std::vector<Condition>()>;

struct ConditionTable {
    std::array<std::map<std::string, FailureRun>, kConditionTypes> runs;  // by subject
    std::vector<const ConditionReader*> sources;
};

// Never destroyed, because threads may report while the process exits.
Guarded<ConditionTable>& condition_table() {
    static auto* table = new Guarded<ConditionTable>;
    return *table;
}

// Whether a type has any run. Written under the table's lock.
std::array<std::atomic<bool>, kConditionTypes> g_has_failure_runs;

void drop_expired_runs(ConditionTable* table, std::size_t type, SteadyTime now) {
    std::erase_if(table->runs[type], [&](const auto& entry) {
        return now - entry.second.last > kConditionRules[type].lifetime;
    });
    g_has_failure_runs[type] = !table->runs[type].empty();
}

std::string condition_text(std::string_view text) {
    constexpr std::string_view kGap = "...";
    std::string out = without_url_paths(std::string(text));
    // An error begins with what failed, and ends with the cause.
    if (out.size() > kMaxConditionTextBytes)
        out.replace(kMaxConditionTextBytes / 2, out.size() - kMaxConditionTextBytes + kGap.size(),
                    kGap);
    std::ranges::replace_if(
        out, [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
    return out;
}

}  // namespace

Condition Condition::of(ConditionType type, std::string subject) {
    const ConditionRule& rule = kConditionRules[std::size_t(type)];
    return {rule.name, rule.problem, rule.cure, rule.is_error, 0, std::move(subject), ""};
}

bool Condition::is(ConditionType wanted) const {
    return type == kConditionRules[std::size_t(wanted)].name;
}

std::string Condition::text() const {
    std::string out = problem;
    if (!subject.empty()) out += " (" + subject + ")";
    // A time from another process may be beyond what the calendar can express.
    if (since > 0 && since <= UINT32_MAX)
        out += fmt::format(" since {:%FT%TZ}", fmt::gmtime(std::time_t(since)));
    return error.empty() ? out : out + ": " + error;
}

void report_failure(ConditionType type, std::string_view subject, std::string_view error) {
    const SteadyTime now = steady_now();
    const FailureRun begun{now, now, std::chrono::system_clock::to_time_t(system_now()), ""};
    const std::string key = condition_text(subject);
    std::string text = condition_text(error);
    const auto table = condition_table().lock();
    drop_expired_runs(&*table, std::size_t(type), now);
    auto& runs = table->runs[std::size_t(type)];
    if (runs.size() >= kMaxConditionsOfType && !runs.contains(key)) return;
    FailureRun& run = runs.try_emplace(key, begun).first->second;
    run.last = std::max(run.last, now);
    run.error = std::move(text);
    g_has_failure_runs[std::size_t(type)] = true;
}

void report_success(ConditionType type, std::string_view subject) {
    if (!g_has_failure_runs[std::size_t(type)]) return;
    const std::string key = condition_text(subject);
    const auto table = condition_table().lock();
    table->runs[std::size_t(type)].erase(key);
    drop_expired_runs(&*table, std::size_t(type), steady_now());
}

std::vector<Condition> standing_conditions() {
    std::vector<Condition> out;
    const auto table = condition_table().lock();
    for (const ConditionRule& rule : kConditionRules) {
        drop_expired_runs(&*table, std::size_t(rule.type), steady_now());
        for (const auto& [subject, run] : table->runs[std::size_t(rule.type)]) {
            if (run.last - run.first < rule.grace) continue;
            Condition& condition = out.emplace_back(Condition::of(rule.type, subject));
            condition.since = run.since;
            condition.error = run.error;
        }
    }
    for (const ConditionReader* read : table->sources)
        std::ranges::move((*read)(), std::back_inserter(out));
    return out;
}

void add_condition_metrics(Registry* registry) {
    for (const ConditionRule& rule : kConditionRules)
        registry->gauge_callback(
            "coxswain_standing_conditions",
            "Number of things of this type that the process and its children keep failing to do.",
            [name = rule.name] {
                return double(std::ranges::count(standing_conditions(), name, &Condition::type));
            },
            {{"type", rule.name}});
}

std::string without_url_paths(std::string text) {
    for (std::size_t at = 0; (at = text.find("://", at)) != text.npos;) {
        at = std::min(text.find_first_of("/?\" \n", at + 3), text.size());
        text.erase(at, text.find_first_of("\" \n", at) - at);
    }
    return text;
}

ConditionSource::ConditionSource(ConditionReader read) : read_(std::move(read)) {
    condition_table().lock()->sources.push_back(&read_);
}

ConditionSource::~ConditionSource() {
    std::erase(condition_table().lock()->sources, &read_);
}

Millis Retry::failed(std::string_view error) {
    CHECK(type_.has_value(), "this Retry has no condition");
    report_failure(*type_, subject_, error);
    return next_pause();
}

void Retry::succeeded() {
    CHECK(type_.has_value(), "this Retry has no condition");
    report_success(*type_, subject_);
    start_over();
}

Millis Retry::next_pause(Millis at_most) {
    const Millis grown = std::max(pauses_.first, last_ * pauses_.growth_percent / 100);
    last_ = std::min({grown, pauses_.longest, at_most});
    return last_;
}

}  // namespace base
