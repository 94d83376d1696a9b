#pragma once
// How a member that is not on the pod network reaches webhooks and aggregated API servers: through
// the kubelet's port forwarding, which works with any CNI plugin. To the API server, it is an HTTP
// CONNECT proxy on a Unix socket, and TLS stays end to end.

#include "hosts/node/master_host.h"
#include "net/client.h"

namespace tools {

// For the member with this config.yaml; null without pod-network. It applies to the TLS clients of
// Services whose endpoints are in cluster-cidr, unless the host is a worker. Any thread.
std::shared_ptr<const net::Proxy> pod_tunnel_proxy(const Config& config);

// Serves that proxy, if there is one, until `tasks` stops. On `loop`.
base::Status start_pod_tunnel(base::Loop& loop, base::TaskGroup& tasks,
                              const std::string& host_directory);

// The client's side of the WebSocket protocol v4.channel.k8s.io, for one port. Pure.
class PortForwardCodec {
  public:
    // At most kMaxPayload bytes.
    static std::string frame(std::string_view payload);
    static constexpr std::size_t kMaxPayload = 32 << 10;
    // The pod's bytes in the frames that `bytes` completes.
    std::string read(std::string_view bytes);
    // Whether the kubelet has closed the stream, reported an error or broken the protocol.
    bool has_ended() const { return has_ended_; }

  private:
    std::string input_;
    bool has_port_[2] = {};  // the first message of the data and of the error channel
    bool has_ended_ = false;
};

}  // namespace tools
