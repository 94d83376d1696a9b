#pragma once
// Certificates for a member alone that was given none (--auto-tls): an authority of its own and
// what that signed, in `auto-tls` of the data directory. Made at the first start, and anew when
// they end within a month; the authority stays.

#include "base/result.h"
#include "tools/coxswain/config.h"

namespace tools {

// Has the configuration name them, and lets clients in without a certificate, as etcd does.
// InvalidArgument where there are other members, or other certificates.
base::Status use_auto_tls(Config* config);
// The same files for the peer port, for etcd's --peer-auto-tls. InvalidArgument with a flag that
// would restrict the peers.
base::Status use_peer_auto_tls(Config* config);

}  // namespace tools
