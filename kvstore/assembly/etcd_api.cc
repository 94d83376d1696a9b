#include "kvstore/etcd_api.h"

#include <utility>

#include "kvstore/assembly/client_ports.h"
#include "kvstore/assembly/member_url.h"

namespace kvstore {

decltype(ReplicatedOptions::etcd_api) serve_etcd_api(EtcdApiOptions api) {
    return [api = std::move(api)](const ReplicatedOptions& store,
                                  MemberOptions* member) -> base::Status {
        TRY(const net::Endpoint listen,
            check_member_url({.name = "etcd_api", .url = api.url, .listen = api.listen}, store));
        ClientPort port{.setting = "etcd_api", .address = listen.to_string()};
        if (api.url.starts_with("https://")) port.tls = store.tls.server(net::ClientAuth::kRequire);
        ClientPortsOptions options{.ports = {std::move(port)}};
        options.service.spool_directory = store.directory;
        member->client_url = api.url;
        member->services.push_back(make_client_ports(std::move(options)));
        return {};
    };
}

}  // namespace kvstore
