#pragma once
// Which servers of this process have lately failed to take a connection, for their readiness
// checks. A server is known by ServerOptions::name, which its workers share. Any thread.

#include <string>

namespace net {

// An empty `reason` ends the failure at once.
void note_accept_failure(const std::string& server, std::string reason);

// The reason of a failure in the last five seconds, or "".
std::string recent_accept_failure(const std::string& server);

}  // namespace net
