#include "api/client/exec_credential.h"

#include <unistd.h>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "base/program.h"

namespace api {
namespace {

constexpr std::size_t kMaxCredentialBytes = 1 << 20;

base::Result<std::string> output_of(const ExecPlugin& plugin) {
    TRY(const auto program, base::Program::start({plugin.command, plugin.environment,
                                                  plugin.is_interactive ? "" : "/dev/null"}));
    std::string out(kMaxCredentialBytes, '\0');
    std::size_t size = 0;
    for (ssize_t got = 0; (got = ::read(program->output(), &out[size], out.size() - size)) > 0;)
        size += got;
    TRY_VOID(program->wait());
    return out.substr(0, size);
}

}  // namespace

base::Status run_exec_plugin(ExecPlugin plugin, net::ClientOptions* out) {
    boost::json::object spec{{"interactive", plugin.is_interactive}};
    if (!plugin.cluster.is_null()) spec["cluster"] = plugin.cluster;
    plugin.environment["KUBERNETES_EXEC_INFO"] =
        json_text({{"kind", "ExecCredential"}, {"apiVersion", plugin.api_version}, {"spec", spec}});
    TRY(const std::string text, output_of(plugin));
    const auto response = parse_json(text, Budget()).value_or(parse_yaml(text).value_or(nullptr));
    const auto field = [&](std::string_view pointer) { return string_at(response, pointer); };
    if (field("/kind") != "ExecCredential" || field("/apiVersion") != plugin.api_version)
        return base::invalid_argument("its output is no ExecCredential of " + plugin.api_version);
    out->bearer_token = field("/status/token");
    out->tls->certificate = net::PemSource::from_text(field("/status/clientCertificateData"));
    out->tls->key = net::PemSource::from_text(field("/status/clientKeyData"));
    if (out->tls->certificate.empty() != out->tls->key.empty() ||
        (out->bearer_token.empty() && out->tls->key.empty()))
        return base::invalid_argument("it must return a token, or a certificate with its key");
    return {};
}

}  // namespace api
