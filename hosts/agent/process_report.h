#pragma once
// Reports on a node that `coxctl doctor` uses beside those of messages.h.

#include <boost/describe/class.hpp>
#include <string>

#include "hosts/node/messages.h"

namespace tools {

// The response to the operation "process", from cluster version 2 on.
struct ProcessReport {
    std::string trouble;     // of the server, as process_trouble() returns it
    std::string listening;   // the ports at the node's address, such as "TCP/22 UDP/68"
    std::string vrrp_state;  // the last one that keepalived has logged, such as "MASTER"; or ""
};
BOOST_DESCRIBE_STRUCT(ProcessReport, (), (trouble, listening, vrrp_state))

// Of the file system that has `path`, a member's data directory. Blocking; any thread.
DiskReport disk_report(const std::string& path);

}  // namespace tools
