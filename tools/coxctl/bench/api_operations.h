#pragma once
// The operations of a workload on a Kubernetes API server. Requests and responses are JSON.

#include <atomic>
#include <memory>

#include "api/client/kubeconfig.h"
#include "tools/coxctl/bench/driver.h"
#include "tools/coxctl/bench/workload.h"

namespace tools::bench {

// The objects of all loads on one cluster, which are in the kubeconfig's namespace. All threads of
// a load share it, and change only what is atomic.
struct Objects {
    // "coxctl-bench=RUN", which is the label of all of them.
    std::string selector() const;
    // "coxctl-bench-RUN-", which a number follows.
    std::string prefix() const;
    // `group` is "api/v1" or "apis/GROUP/VERSION".
    std::string path_of(std::string_view resource, std::string_view group = "api/v1") const;
    // A request with the kubeconfig's headers.
    net::Request request(std::string method, std::string path, std::string body = {}) const;

    api::Kubeconfig kubeconfig;
    base::Millis timeout{0};
    std::string run;
    std::atomic<std::int64_t> next_number = 0;
    // The set from which gets choose.
    std::int64_t first = 0;
    std::int64_t count = 0;
    std::atomic<std::int64_t> last_created_version = 0;
    std::atomic<std::int64_t> left = 0;  // ConfigMaps or pods that a timed load may create
};

// The response, or the error of a status other than 2xx.
base::Result<net::Response> accepted(base::Result<net::Response> response);

// The arguments outlive it. kDelete removes the ConfigMap with the turn's number, if it exists.
std::unique_ptr<Session> make_api_session(Thread& thread, const Workload& workload,
                                          Objects& objects);

}  // namespace tools::bench
