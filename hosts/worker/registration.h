#pragma once
// NodeRegistration: decides whether this host's kubelet may register as its Node. It may not while
// another host runs as that Node, and a deleted Node returns cordoned, unless the worker has seen
// that it was schedulable until then. Blocking; main thread.

#include <boost/json/value.hpp>

#include "hosts/worker/programs.h"

namespace tools {

class NodeRegistration {
  public:
    // Reads the Node. NotFound if there is none, and AlreadyExists while it may be another host's.
    // Call it every few seconds, and before the kubelet starts.
    base::Result<boost::json::value> follow(const WorkerView& view, bool kubelet_runs);
    // Whether the kubelet must be neither started nor restarted.
    bool holds_kubelet() const { return holds_kubelet_; }

  private:
    base::Error handle_absence(const WorkerView& view, bool kubelet_runs);
    base::Status check_rival(const WorkerView& view, const boost::json::value& node,
                             bool kubelet_runs);
    base::Error report_rival(const WorkerView& view, const std::string& other);

    bool holds_kubelet_ = false;
    std::string version_;        // the last resourceVersion at which the Node existed, or ""
    bool was_cordoned_ = false;  // at that version
    std::string owned_address_;  // the last address of this host that the Node has had
    std::string renewal_;        // of the Node's Lease, while the kubelet waits for a rival
    base::SteadyTime renewed_;   // when that was first seen
    bool has_rival_ = false;     // it has changed since the first look
    base::SteadyTime next_event_;
};

}  // namespace tools
