#include "hosts/node/rivals.h"

#include <unistd.h>

#include "base/bytes.h"
#include "base/file.h"
#include "base/seal.h"
#include "base/sha256.h"
#include "hosts/node/cluster_keys.h"

namespace tools {

namespace {

constexpr const char* kRivalsFile = "/rivals";

std::string claim_key(const std::string& cluster_key) {
    return base::sha256(std::string("coxswain claim") + '\0' + cluster_key);
}

}  // namespace

std::vector<std::string> lineage_urls(const MasterHost& host, const std::string& client_url) {
    std::vector<std::string> out{client_url};
    const auto member = net::Endpoint::parse(client_url);
    const auto api = net::Endpoint::parse(host.api_url());
    if (member && api && api->port != 0)
        out.push_back("https://" + net::Endpoint{member->host, api->port}.to_string());
    return out;
}

base::Result<std::string> seal_claim(const Rival& own, const std::string& cluster_key) {
    TRY(const std::string sealed, base::seal(claim_key(cluster_key), json_of(own)));
    return base::base64_encode(sealed);
}

std::optional<Rival> open_claim(const std::string& claim, const std::string& nonce,
                                const hosts::HostFiles& files) {
    if (claim.empty()) return std::nullopt;
    const std::string sealed = base::base64_decode(claim).value_or("");
    for (const auto& [file, key] : cluster_keys(files)) {
        const auto text = base::unseal(claim_key(key), sealed);
        auto rival = text ? decode_json_text<Rival>(*text, "a claim") : text.error();
        if (!rival || rival->nonce != nonce) continue;
        rival->nonce.clear();
        rival->key_file = file;
        rival->keeps_vip = rival->keeps_vip && file == kClusterKeyFile;
        return *rival;
    }
    return std::nullopt;
}

std::vector<Rival> read_rivals(const std::string& data_dir) {
    const std::string text = base::read_file(data_dir + kRivalsFile).value_or("[]");
    return decode_json_text<std::vector<Rival>>(text, kRivalsFile).value_or(std::vector<Rival>());
}

base::Status write_rivals(const std::string& data_dir, const std::vector<Rival>& rivals) {
    const std::string file = data_dir + kRivalsFile;
    if (!rivals.empty()) return base::write_file_atomic(file, json_of(rivals), 0600);
    if (::unlink(file.c_str()) != 0 && errno != ENOENT) return base::errno_error(errno, file);
    return {};
}

}  // namespace tools
