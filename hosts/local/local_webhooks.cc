#include <fmt/format.h>

#include <boost/json/value.hpp>

#include "base/bytes.h"
#include "base/file.h"
#include "hosts/local/manifests.h"
#include "net/pki.h"

namespace tools {
namespace {

constexpr const char* kLoopback = "127.0.0.1";

// JSON pointers to the places where it may have a webhook's clientConfig.
std::vector<std::string> client_configs(const Manifest& object) {
    if (object.is_custom) return {};
    if (object.kind == "CustomResourceDefinition") return {"/spec/conversion/webhook/clientConfig"};
    std::vector<std::string> out(array_at(object.json, "/webhooks").size());
    for (std::size_t i = 0; i < out.size(); ++i)
        out[i] = fmt::format("/webhooks/{}/clientConfig", i);
    return out;
}

}  // namespace

base::Result<int> redirect_webhooks(std::uint16_t port, const std::string& directory,
                                    std::vector<Manifest>* manifests) {
    TRY(const net::KeyPair ca, net::make_ca("local webhooks"));
    TRY(const net::KeyPair server, net::issue_certificate(ca, {.common_name = "localhost",
                                                               .dns_names = {"localhost"},
                                                               .ip_addresses = {kLoopback},
                                                               .server = true}));
    TRY_VOID(base::make_directories(directory));
    TRY_VOID(net::write_key_pair(server, directory + "/tls"));
    TRY_VOID(base::write_file_atomic(directory + "/ca.crt", ca.certificate));
    int count = 0;
    for (Manifest& object : *manifests)
        for (const std::string& pointer : client_configs(object)) {
            if (!value_at(object.json, pointer + "/service").is_object()) continue;
            std::string path = string_at(object.json, pointer + "/service/path");
            if (!path.starts_with('/')) path.insert(0, "/");
            auto& config = object.json.at_pointer(pointer).as_object();
            config.erase("service");
            config["url"] = fmt::format("https://{}:{}{}", kLoopback, port, path);
            config["caBundle"] = base::base64_encode(ca.certificate);
            ++count;
        }
    return count;
}

}  // namespace tools
