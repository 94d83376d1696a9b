#include "kvstore/admin/initial_cluster.h"

#include <fmt/format.h>

#include <map>

#include "kvstore/admin/member_id.h"
#include "kvstore/replica/member_codec.h"
#include "net/http.h"
#include "raft/core/config.h"

namespace tools {

base::Result<std::vector<kvstore::Member>> parse_initial_cluster(
    std::string_view cluster_token, const std::vector<std::string>& entries) {
    std::map<std::string, std::string> names;  // by URL
    for (const std::string& entry : entries) {
        const auto equals = entry.find('=');
        if (equals == std::string::npos || equals == 0)
            return base::invalid_argument(
                fmt::format("--initial-cluster: \"{}\" must have the form name=URL", entry));
        const std::string name = entry.substr(0, equals);
        const std::string url = entry.substr(equals + 1);
        if (const auto parsed = net::Endpoint::parse(url); !parsed)
            return parsed.error().with_context("--initial-cluster");
        if (const auto known = names.emplace(url, name).first; known->second != name)
            return base::invalid_argument(fmt::format(
                "--initial-cluster: {} and {} have the same URL, {}", known->second, name, url));
    }
    std::map<std::string, std::vector<std::string>> urls;  // by name
    for (const auto& [url, name] : names)
        urls[name].push_back(url);
    std::vector<kvstore::Member> out;
    out.reserve(urls.size());
    for (const auto& [name, own] : urls)
        out.push_back(
            {.id = raft::NodeId(member_id(cluster_token, name)), .name = name, .peer_urls = own});
    if (!raft::decode_config_entry(encode(raft::ConfigEntry{{}, kvstore::to_config(out)})))
        return base::invalid_argument(
            fmt::format("--initial-cluster: {} members are too many", out.size()));
    return out;
}

}  // namespace tools
