#pragma once
// The proxy for outgoing HTTPS calls, with the syntax and the rules of Go's HTTPS_PROXY and
// NO_PROXY. Any thread.

#include <memory>
#include <string>

#include "base/result.h"

namespace net {

struct Proxy;

struct HttpsProxySettings {
    std::string url;       // [http[s]://][USER:PASSWORD@]HOST[:PORT]; empty: none
    std::string no_proxy;  // domains, IP addresses and CIDRs, separated by commas

    // With each empty field taken from the environment. An invalid URL there is logged and ignored.
    HttpsProxySettings or_environment() const;
    // For ClientOptions::proxy; null without a URL. InvalidArgument does not quote the URL, which
    // may have a password.
    base::Result<std::shared_ptr<const Proxy>> proxy() const;
};

}  // namespace net
