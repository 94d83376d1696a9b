#pragma once
// What the scheduler and its extenders tell each other, in JSON as Go writes it: the names of
// fields are those of the types, and case does not matter in answers. Pure.

#include <boost/json/value.hpp>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "scheduler/cluster.h"
#include "scheduler/preemption.h"

namespace scheduler {

// To filter and to score nodes. `names_only`: the extender knows the nodes themselves.
std::string ask_of_nodes(const api::core::Pod& pod, const std::vector<NodePtr>& nodes,
                         bool names_only);
std::string ask_to_bind(const api::core::Pod& pod, const std::string& node);
std::string ask_to_preempt(const api::core::Pod& pod, const std::vector<Victims>& victims,
                           bool names_only);

struct FilterAnswer {
    std::vector<std::string> nodes;               // that will do
    std::map<std::string, std::string> refused;   // and why
    std::map<std::string, std::string> hopeless;  // though other pods went
};
// Fails if the response reports an error, is malformed, or is far larger than its request.
base::Result<boost::json::value> parse_response(std::string_view text, std::size_t request_bytes);
FilterAnswer read_filter_answer(const boost::json::value& answer);
std::map<std::string, std::int64_t> read_scores(const boost::json::value& answer);
// The pods are looked up on their nodes.
base::Result<std::vector<Victims>> read_victims(const boost::json::value& answer,
                                                const Cluster& cluster);

}  // namespace scheduler
