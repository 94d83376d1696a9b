#pragma once
// The subject alternative names of a certificate, compared with a host and with a CA's name
// constraints by the rules of Go's crypto/x509. Pure; any thread.

#include <openssl/x509v3.h>

#include <string_view>

namespace net {

// Whether `names` cover `host`, a DNS name or an IP address. A wildcard stands for the whole first
// label. `names` may be null. The subject's common name plays no part.
bool names_cover_host(const GENERAL_NAMES* names, std::string_view host);

// Whether every DNS name, IP address, email address and URI is permitted, and none is excluded.
// `names` may be null. False also if there are too many pairs to compare.
bool names_obey(const GENERAL_NAMES* names, const NAME_CONSTRAINTS& constraints);

// Whether these functions understand a name of this type, such as GEN_DNS.
bool is_known_name_type(int type);

}  // namespace net
