#pragma once
// `coxctl top`: who is loading the control plane. It blocks the calling thread, and writes to
// standard output.

#include <string>

#include "base/result.h"
#include "tools/coxctl/top/view.h"

namespace top {

struct Options {
    std::string kubeconfig;  // as for api::read_kubeconfig
    View view;
    bool as_json = false;
    int interval_ms = 1000;
    int timeout_ms = 5000;
};

// On a terminal, shows a live view until the user quits. Otherwise, and with `as_json`, prints one
// sample. Fails only if the first request to the kubeconfig's server does.
base::Status run(const Options& options);

}  // namespace top
