#pragma once
// Which header fields of a request or an answer go on to the other side, and which are an affair
// of the connection, or of who the client is. Pure.

#include <string>
#include <string_view>

#include "apiserver/request/user.h"
#include "net/http.h"

namespace apiserver {

// A browser cannot send an Authorization field with a WebSocket: it offers its token as a
// subprotocol of this prefix.
inline constexpr std::string_view kTokenProtocol = "base64url.bearer.authorization.k8s.io.";
// The offered subprotocols without tokens, in order.
std::vector<std::string> offered_protocols(std::string_view header);
// "": there is none.
std::string offered_token(std::string_view header);

// What of a client's fields another server is sent. Credentials are not, nor what only this server
// may say (X-Remote-…).
net::Headers passed_request_headers(const net::Request& request);
// What of a server's fields the client is sent.
net::Headers passed_response_headers(const net::Headers& headers);
// Appends `overrides`, and removes the other fields that have their names.
void override_headers(const net::Headers& overrides, net::Headers* headers);

// Tells an API server behind this one who asks: X-Remote-User, -Uid, -Group and -Extra-….
void add_user(const User& user, net::Headers* headers);

// A server that is reached by `prefix` does not know of it: its redirects to itself are changed.
// `host`: what it is called in the request ("10.0.0.7:80").
std::string passed_location(std::string_view location, std::string_view host,
                            std::string_view prefix);

}  // namespace apiserver
