#pragma once
// What kube-apiserver's flags --audit-… say.

#include <chrono>
#include <string>

namespace apiserver::audit {

struct WebhookOptions {
    std::string kubeconfig;  // "": there is no webhook
    std::string mode = "batch";  // or "blocking" or "blocking-strict"
    std::chrono::milliseconds initial_backoff = std::chrono::seconds(10);
    std::size_t buffer_events = 10'000;
    std::size_t batch_events = 400;
    std::chrono::milliseconds max_wait = std::chrono::seconds(30);
    bool throttle = true;
    double batches_per_second = 10;
    unsigned burst = 15;
    bool truncate = false;
    std::size_t max_batch_bytes = 10 << 20;   // with `truncate`
    std::size_t max_event_bytes = 100 << 10;  // with `truncate`
};

struct Options {
    std::string policy_file;
    std::string path;  // "": there is no audit log; "-": standard output
    // Of one file, and of the files that were full. 0: no limit.
    unsigned max_size_mib = 100;
    unsigned max_backups = 100;
    unsigned max_age_days = 366;
    bool compress = false;  // rotated files
    WebhookOptions webhook;
};

}  // namespace apiserver::audit
