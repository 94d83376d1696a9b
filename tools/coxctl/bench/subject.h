#pragma once
// Subject: servers that `coxctl bench` measures. All of this blocks, and is for the main thread.

#include <functional>
#include <memory>
#include <string>

#include "api/client/kubeconfig.h"
#include "kvstore/admin/store_call.h"
#include "tools/coxctl/bench/driver.h"
#include "tools/coxctl/bench/results.h"
#include "tools/coxctl/bench/workload.h"

namespace tools::bench {

class Subject {
  public:
    virtual ~Subject() = default;
    virtual Description description() const = 0;
    // First writes what the workload needs, which is what may fail. `title` is shown meanwhile.
    virtual base::Result<Measurement> measure(const Workload& workload, const Pace& pace,
                                              const std::string& title) = 0;
    // Removes all that it has written, and is not interrupted. An error has the command that does.
    virtual base::Status clean_up() = 0;
};

// An etcd v3 datastore. Fails unless an endpoint responds, and all that do belong to one cluster.
// `name` may be empty.
base::Result<std::unique_ptr<Subject>> connect_datastore(const Target& target, std::string name);

// Fetches the /metrics of one process.
using MetricsPage = std::function<base::Result<net::Response>()>;
std::vector<MetricsPage> metrics_pages(const Target& target);

struct ApiTarget {
    api::Kubeconfig kubeconfig;
    base::Millis timeout{0};
    std::string name{};  // may be empty
    // The processes whose CPU time counts. If empty, that is the API server.
    std::vector<MetricsPage> processes{};
    std::int64_t most_pods = 0;  // that its nodes hold
};
// A Kubernetes API server. Fails unless it responds.
base::Result<std::unique_ptr<Subject>> connect_api(ApiTarget target);

// drive(), with its progress on standard error, until a signal sets g_is_interrupted. The CPU time
// of `processes` is known unless one of them has ended meanwhile, or none has metrics.
Measurement drive_visibly(const std::string& title, const Pace& pace,
                          const MakeSession& make_session,
                          const std::vector<MetricsPage>& processes = {});

}  // namespace tools::bench
