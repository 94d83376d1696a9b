#include "hosts/balancer/haproxy_sync.h"

#include <sys/stat.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <filesystem>

#include "api/client/kubeconfig.h"
#include "base/file.h"
#include "hosts/balancer/syntax_check.h"
#include "hosts/node/config_check.h"
#include "hosts/node/host_api.h"
#include "hosts/system/http_call.h"
#include "hosts/system/progress.h"
#include "hosts/system/shell.h"

namespace tools {

namespace {

base::Result<HaproxyOptions> backends_at(const std::string& server, const net::ClientTls& tls) {
    TRY(const auto response,
        http_call("https://" + server + kBackendsPath, tls, base::Millis(3000)));
    if (response.status != 200) return base::unavailable(std::string(response.text()));
    boost::system::error_code ignored;
    const json::value body = json::parse(response.text(), ignored);
    HaproxyOptions out{.cluster = string_at(body, "/cluster")};
    out.proxy_protocol_port =
        std::uint16_t(std::clamp(number_at(body, "/proxyProtocolPort"), 0.0, 65535.0));
    for (const auto& one : array_at(body, "/servers"))
        out.masters.push_back({string_at(one, "/name"), string_at(one, "/address")});
    if (out.masters.empty()) return base::unavailable("the response lists no servers");
    TRY_VOID(check_backends(out));
    return out;
}

base::Result<HaproxyOptions> current_backends(const std::string& config,
                                              const net::ClientTls& tls) {
    std::optional<HaproxyOptions> out;
    std::string errors;
    for (const auto& server : haproxy_servers(config)) {
        const auto one = backends_at(server, tls);
        if (!one)
            errors += fmt::format("; {}: {}", server, one.error().message);
        else if (!out)
            out = *one;
        else if (out->cluster != one->cluster)
            return base::unavailable("its servers belong to different clusters; see coxctl doctor");
    }
    if (out) return *out;
    if (errors.empty()) return base::invalid_argument("coxctl haproxy-config did not write it");
    return base::unavailable("none of its servers returned the membership" + errors);
}

}  // namespace

std::string encode_backends(const HaproxyOptions& options) {
    json::array servers;
    for (const auto& [name, address] : options.masters)
        servers.push_back(json::object{{"name", name}, {"address", address}});
    return json::serialize(json::object{{"cluster", options.cluster},
                                        {"proxyProtocolPort", options.proxy_protocol_port},
                                        {"servers", std::move(servers)}});
}

base::Status sync_haproxy(const HaproxySyncOptions& options) {
    TRY(const std::string before, base::read_file(options.file));
    TRY(const api::Kubeconfig config, api::read_kubeconfig(options.kubeconfig));
    const auto backends = current_backends(before, config.client.tls.value_or(net::ClientTls()));
    if (!backends) return backends.error().with_context(options.file);
    const std::string after = with_backends(before, *backends);
    const std::string marker = options.file + ".needs-reload";
    if (after == before && !base::read_file(marker)) return {};
    // HAProxy may also run in a container.
    if (const auto program = system_program("haproxy"); program && !options.force)
        TRY_VOID(in_context(check_syntax(haproxy_check(*program), after, ""),
                            options.file + " was not changed (--force skips this check)"));
    say("{} {} with the servers {}", options.dry_run ? "would update" : "updating", options.file,
        fmt::join(haproxy_servers(after), ", "));
    if (options.dry_run) return {};
    struct stat info {};
    if (::stat(options.file.c_str(), &info) != 0) return base::errno_error(errno, options.file);
    TRY_VOID(base::write_file_atomic(marker, ""));
    std::error_code ec;
    const std::string target = std::filesystem::canonical(options.file, ec);
    if (ec) return base::errno_error(ec.value(), options.file);
    TRY_VOID(base::write_file_atomic(target, after, info.st_mode & 0777));
    if (::chown(target.c_str(), info.st_uid, info.st_gid) != 0)
        return base::errno_error(errno, target);
    if (!run_user_command(options.reload))
        return base::unavailable(fmt::format("--reload {:?} failed", options.reload));
    return ::unlink(marker.c_str()) == 0 ? base::Status() : base::errno_error(errno, marker);
}

}  // namespace tools
