#include "kvstore/admin/known_peers.h"

#include <fmt/format.h>

#include <sstream>

#include "base/file.h"

namespace tools {

base::Result<KnownPeers> read_known_peers(const std::string& path) {
    TRY(const std::string text, base::read_file(path));
    std::istringstream words(text);
    KnownPeers out;
    if (!(words >> std::hex >> out.cluster))
        return base::data_loss(path + " does not begin with a cluster ID");
    for (std::string url; words >> url;)
        out.client_urls.push_back(url);
    return out;
}

base::Status write_known_peers(const std::string& path, const KnownPeers& peers) {
    std::string text = fmt::format("{:x}\n", peers.cluster);
    for (const auto& url : peers.client_urls)
        text += url + "\n";
    return base::write_file_atomic(path, text, 0600);
}

}  // namespace tools
