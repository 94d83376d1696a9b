#pragma once
// RequestSeries: the apiserver_* series of one kind of request. Each is created in the process's
// registry at its first use, and found without a lock afterwards. One loop; it cannot fail.

#include <string>
#include <utility>
#include <vector>

#include "base/metrics.h"

namespace apiserver {

class RequestSeries {
  public:
    struct Labels {
        std::string verb;
        std::string group = {};
        std::string version = {};
        std::string resource = {};     // "" for a path that is not a resource
        std::string subresource = {};  // or that path
        std::string scope;
        std::string dry_run;
    };

    explicit RequestSeries(Labels labels) : labels_(std::move(labels)) {}

    bool is_dry_run() const { return !labels_.dry_run.empty(); }
    base::Counter& requests(int status);
    base::Counter& terminations(int status);
    base::Histogram& duration();
    base::Histogram& sli();
    base::Histogram& watch_list();
    base::Histogram& response_sizes();
    base::Gauge& long_running();
    void mark_deprecated();

  private:
    using ByStatus = std::vector<std::pair<int, base::Counter*>>;
    static base::Counter*& slot_of(int status, ByStatus* counters);
    // The labels that all series have, and `more`, sorted by name.
    base::Labels request_labels(base::Labels more = {}) const;

    Labels labels_;
    ByStatus requests_;
    ByStatus terminations_;
    base::Histogram* duration_ = nullptr;
    base::Histogram* sli_ = nullptr;
    base::Histogram* watch_list_ = nullptr;
    base::Histogram* response_sizes_ = nullptr;
    base::Gauge* long_running_ = nullptr;
    bool is_marked_ = false;
};

}  // namespace apiserver
