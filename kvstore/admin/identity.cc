#include "kvstore/admin/identity.h"

#include <fmt/format.h>

#include <sstream>

#include "base/ascii.h"

namespace tools {
namespace {

std::optional<std::uint64_t> hex(const std::string& text) {
    const auto out = base::parse_number<std::uint64_t>(text, 16);
    return out && *out != 0 ? out : std::nullopt;
}

}  // namespace

std::string encode(const Identity& identity) {
    std::string out = fmt::format("cluster {:x}\nmember {:x}\n", identity.cluster, identity.id);
    if (identity.joined) out += "joined\n";
    for (const auto& m : identity.others)
        for (const auto& url : m.peer_urls)
            out += fmt::format("peer {:x} {}\n", m.id.value(), url);
    return out;
}

base::Result<Identity> decode_identity(const std::string& text) {
    Identity out;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line);
        std::string what;
        std::string id;
        std::string url;
        words >> what >> id >> url;
        const auto number = hex(id);
        if (what == "joined" && id.empty()) {
            out.joined = true;
        } else if (what == "cluster" && number) {
            out.cluster = *number;
        } else if (what == "member" && number) {
            out.id = *number;
        } else if (what == "peer" && number && !url.empty()) {
            if (out.others.empty() || out.others.back().id.value() != *number) {
                out.others.emplace_back();
                out.others.back().id = raft::NodeId(*number);
            }
            out.others.back().peer_urls.push_back(url);
        } else {
            return base::data_loss("\"" + line +
                                   "\" is not a valid line in the member's identity file");
        }
    }
    if (out.id == 0 || out.cluster == 0)
        return base::data_loss("the member's identity file is truncated");
    return out;
}

}  // namespace tools
