#include "apiserver/audit/log.h"

#include <bit>

#include "api/status.h"
#include "api/codec/yaml_file.h"
#include "apiserver/config/config_file.h"
#include "base/conditions.h"
#include "base/file.h"
#include "base/log.h"
#include "base/metrics.h"

namespace apiserver::audit {
namespace {

struct Counters {
    base::Counter& events =
        base::metrics().counter("apiserver_audit_event_total", "Number of audit events generated.");
    base::Counter& errors = base::metrics().counter(
        "apiserver_audit_error_total", "Number of audit events that could not be written.",
        {{"plugin", "log"}});
    base::Counter& rejected = base::metrics().counter(
        "apiserver_audit_requests_rejected_total",
        "Number of requests that were rejected because their audit event could not be stored.");
};
const Counters& counters() {
    static const Counters kCounters;
    return kCounters;
}

}  // namespace

base::Result<std::unique_ptr<Log>> Log::open(const Options& options, const EgressProxy& proxy) {
    counters();  // an alert on their increase has to see them at 0
    const bool has_backend = !options.path.empty() || !options.webhook.kubeconfig.empty();
    if (!has_backend || options.policy_file.empty()) {
        if (has_backend || !options.policy_file.empty())
            LOG_WARN("audit",
                     "audit logging is disabled: it requires both --audit-policy-file and "
                     "--audit-log-path or --audit-webhook-config-file");
        return std::unique_ptr<Log>();
    }
    const auto text = base::read_file(options.policy_file);
    if (!text) return text.error().with_context("--audit-policy-file");
    auto policy = Policy::read(*text);
    if (!policy) return policy.error().with_context("--audit-policy-file " + options.policy_file);
    TRY_VOID(api::read_yaml_file(*text, options.policy_file));
    std::optional<LogFile> file;
    if (!options.path.empty())
        if (auto made = file.emplace(options).append(""); !made)
            return made.error().with_context("--audit-log-path");
    std::unique_ptr<WebhookBackend> webhook;
    if (!options.webhook.kubeconfig.empty()) {
        TRY(webhook, WebhookBackend::open(options.webhook, proxy));
    }
    return std::make_unique<Log>(std::move(*policy), std::move(file), std::move(webhook));
}

base::Error Log::rejection() {
    counters().rejected.add();
    return api::internal("failed to store audit event");
}

void Log::add(std::string line, const std::shared_ptr<Delivery>& delivery) {
    if (webhook_) webhook_->add(line.substr(0, line.size() - 1), delivery);
    if (!file_) return count({});
    constexpr std::size_t kMostWaitingBytes = std::size_t{64} << 20;
    if (waiting_bytes_ > kMostWaitingBytes)
        return count(
            base::unavailable("the audit log's write buffer is full because the disk is too slow"));
    waiting_bytes_ += line.size();
    writer_.submit([this, line = std::move(line)] {
        count(file_->append(line));
        waiting_bytes_ -= line.size();
    });
}

void Log::count(const base::Status& written) {
    counters().events.add();
    base::report_attempt(base::ConditionType::kAuditLog, "", written);
    if (written) return;
    counters().errors.add();
    if (const auto lost = ++lost_; std::has_single_bit(lost))
        LOG_ERROR("audit", "{} audit events lost so far: {}", lost, written.error().message);
}

}  // namespace apiserver::audit
