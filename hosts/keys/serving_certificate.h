#pragma once
// Serving certificates for the kubelets of Coxswain's workers. A Node's status is the kubelet's own
// claim, so it cannot justify a certificate. Instead, the worker calls kServingPath: its client
// certificate proves its name, and its connection proves its address.

#include "hosts/keys/keyring.h"
#include "net/http.h"

namespace hosts {

// POST {"request": PEM, "address": IP} returns {"certificate": PEM}.
inline constexpr std::string_view kServingPath = "/coxswain/v1/serving-certificate";

// The same without an address, for the client certificate of that worker's CoreDNS.
inline constexpr std::string_view kDnsClientPath = "/coxswain/v1/dns-certificate";

struct ServingClaim {
    net::PeerIdentity client;
    std::string source;   // of the connection, as IP:PORT
    std::string address;  // that the node wants certified
};

// Has the client's subject, and its address if that is the connection's and not the API's. It has
// no DNS name, because pods trust its CA, and any node's name could be a Service's too.
// PermissionDenied unless the client is a node. Pure.
base::Result<net::CertificateSpec> serving_spec(const Keyring& keyring, const ServingClaim& claim,
                                                Clock::time_point now);

// The user system:dns:NODE in the group coxswain:dns, for the client that serving_spec() accepts.
base::Result<net::CertificateSpec> dns_client_spec(const net::PeerIdentity& client,
                                                   Clock::time_point now);

}  // namespace hosts
