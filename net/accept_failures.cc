#include "net/accept_failures.h"

#include <chrono>
#include <map>

#include "base/guarded.h"

namespace net {

namespace {

struct AcceptFailure {
    std::chrono::steady_clock::time_point until;
    std::string reason;
};

// Never destroyed, because servers may run while the process exits.
base::Guarded<std::map<std::string, AcceptFailure>>& accept_failures() {
    static auto* failures = new base::Guarded<std::map<std::string, AcceptFailure>>;
    return *failures;
}

}  // namespace

void note_accept_failure(const std::string& server, std::string reason) {
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(5);
    accept_failures().lock()->insert_or_assign(server, AcceptFailure{until, std::move(reason)});
}

std::string recent_accept_failure(const std::string& server) {
    const auto failures = accept_failures().lock();
    const auto found = failures->find(server);
    if (found == failures->end() || std::chrono::steady_clock::now() > found->second.until)
        return "";
    return found->second.reason;
}

}  // namespace net
