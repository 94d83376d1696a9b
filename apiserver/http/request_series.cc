#include "apiserver/http/request_series.h"

#include <algorithm>

namespace apiserver {

base::Labels RequestSeries::request_labels(base::Labels more) const {
    more.insert(more.end(), {{"component", labels_.resource.empty() ? "" : "apiserver"},
                             {"group", labels_.group},
                             {"resource", labels_.resource},
                             {"scope", labels_.scope},
                             {"subresource", labels_.subresource},
                             {"verb", labels_.verb},
                             {"version", labels_.version}});
    std::ranges::sort(more);
    return more;
}

base::Counter*& RequestSeries::slot_of(int status, ByStatus* counters) {
    const auto known = std::ranges::find(*counters, status, &ByStatus::value_type::first);
    return known != counters->end() ? known->second
                                    : counters->emplace_back(status, nullptr).second;
}

base::Counter& RequestSeries::requests(int status) {
    // Webhooks and proxied pods can choose any number.
    constexpr int kMaxStatus = 600;
    status = std::clamp(status, 0, kMaxStatus);
    auto& counter = slot_of(status, &requests_);
    if (counter == nullptr)
        counter = &base::metrics().counter(
            "apiserver_request_total", "Number of API requests that reached a handler.",
            request_labels({{"code", std::to_string(status)}, {"dry_run", labels_.dry_run}}));
    return *counter;
}

base::Counter& RequestSeries::terminations(int status) {
    auto& counter = slot_of(status, &terminations_);
    if (counter == nullptr)
        counter = &base::metrics().counter(
            "apiserver_request_terminations_total",
            "Number of API requests that the server rejected with 429 or timed out with 504.",
            request_labels({{"code", std::to_string(status)}}));
    return *counter;
}

base::Histogram& RequestSeries::duration() {
    if (duration_ == nullptr)
        duration_ = &base::metrics().histogram(
            "apiserver_request_duration_seconds",
            "Duration of API requests in seconds. Watches and streams count when they end.",
            {0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1,  1.25, 1.5, 2,
             3,     4,     5,    6,   8,   10,  15,  20,  30, 45,   60},
            request_labels({{"dry_run", labels_.dry_run}}));
    return *duration_;
}

base::Histogram& RequestSeries::sli() {
    if (sli_ == nullptr)
        sli_ = &base::metrics().histogram(
            "apiserver_request_sli_duration_seconds",
            "Latency of API requests in seconds, without the time in admission webhooks and flow "
            "control queues. Watches, streams and dry runs are excluded.",
            {0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60},
            request_labels());
    return *sli_;
}

base::Histogram& RequestSeries::watch_list() {
    if (watch_list_ == nullptr)
        watch_list_ = &base::metrics().histogram(
            "apiserver_watch_list_duration_seconds",
            "Seconds until a watch with sendInitialEvents has sent its initial state, or ended.",
            {0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1,  1.25, 1.5, 2,   3,   4,  5,
             6,    8,   10,  15,  20,  30,  45, 60,   90,  120, 180, 300},
            {{"group", labels_.group},
             {"resource", labels_.resource},
             {"scope", labels_.scope},
             {"version", labels_.version}});
    return *watch_list_;
}

base::Histogram& RequestSeries::response_sizes() {
    if (response_sizes_ == nullptr)
        response_sizes_ = &base::metrics().histogram(
            "apiserver_response_sizes", "Size of the responses to gets and lists, in bytes.",
            base::exponential_bounds(1000, 10, 7), request_labels());
    return *response_sizes_;
}

base::Gauge& RequestSeries::long_running() {
    if (long_running_ == nullptr)
        long_running_ =
            &base::metrics().gauge("apiserver_longrunning_requests",
                                   "Number of open watches and streams.", request_labels());
    return *long_running_;
}

void RequestSeries::mark_deprecated() {
    if (std::exchange(is_marked_, true)) return;
    // No API that is served has a release in which it will be removed.
    base::metrics()
        .gauge("apiserver_requested_deprecated_apis",
               "1 for each deprecated API that was requested.",
               {{"group", labels_.group},
                {"removed_release", ""},
                {"resource", labels_.resource},
                {"subresource", labels_.subresource},
                {"version", labels_.version}})
        .set(1);
}

}  // namespace apiserver
