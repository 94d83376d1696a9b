#pragma once
// Log: an API server's audit log. A thread of its own writes it, so no request waits for its disk
// or fails with it; events that are lost are counted in apiserver_audit_error_total. API loop.

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "apiserver/audit/log_file.h"
#include "apiserver/audit/policy.h"
#include "apiserver/audit/webhook_backend.h"
#include "base/loop.h"

namespace apiserver::audit {

class Log {
  public:
    // Reads the policy and makes the file; errors name the flag. Null when none is asked for.
    static base::Result<std::unique_ptr<Log>> open(const Options& options,
                                                   const EgressProxy& proxy);
    Log(Policy policy, std::optional<LogFile> file, std::unique_ptr<WebhookBackend> webhook)
        : policy_(std::move(policy)), file_(std::move(file)), webhook_(std::move(webhook)) {}

    const Policy& policy() const { return policy_; }
    // `line` has its line break. What was added is written before the destructor returns.
    void add(std::string line, const std::shared_ptr<Delivery>& delivery);
    // Whether requests wait for the webhook, and whether they fail with it.
    bool is_blocking() const { return webhook_ && webhook_->mode() != "batch"; }
    bool is_strict() const { return webhook_ && webhook_->mode() == "blocking-strict"; }
    // Counts a request that fails for that reason, and returns its error.
    static base::Error rejection();

  private:
    void count(const base::Status& written);

    const Policy policy_;
    const std::optional<LogFile> file_;
    const std::unique_ptr<WebhookBackend> webhook_;  // may be null
    std::atomic<std::size_t> waiting_bytes_ = 0;
    std::atomic<std::uint64_t> lost_ = 0;
    base::WorkerPool writer_{"audit", 1};
};

}  // namespace apiserver::audit
