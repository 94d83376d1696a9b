#pragma once
// Ledger: what each user has used recently, by verb and resource, for /debug/load. Pure.

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace apiserver::flow {

// The user of everything that has no valid credentials, TLS handshakes included.
inline constexpr std::string_view kNobody = "system:unauthenticated";

struct Amounts {
    double cpu_seconds = 0;
    double requests = 0;
    double bytes = 0;  // of request and response bodies
    double rejected = 0;

    void add(const Amounts& other, double factor = 1);
};

struct Usage {
    std::string user;      // all kubelets are "system:node:*"
    std::string verb;      // "connect" for the work on connections
    std::string resource;  // "" if the request names none
    std::string level;
    Amounts current;
    Amounts previous;
};
using UsagePtr = std::shared_ptr<Usage>;

// What clients hold at one moment.
struct Holdings {
    double watches = 0;
    double queued = 0;
    double bytes = 0;
};

// One Usage as it is reported.
struct Load {
    std::string user;
    std::string verb;
    std::string resource;
    std::string level;
    Amounts per_second;
    Holdings holdings;
};

class Ledger {
  public:
    static constexpr std::size_t kMaxBytes = 8 << 20;

    // Above kMaxBytes, new users are counted together as "other".
    UsagePtr find(std::string_view user, std::string_view verb, std::string_view resource);
    // Begins a new period after one of `seconds`. Forgets what is neither held nor recent.
    void rotate(double seconds);
    // Rates over the previous period and the `seconds` of the current one.
    std::vector<Load> report(double seconds,
                             const std::unordered_map<const Usage*, Holdings>& holdings) const;

  private:
    std::unordered_map<std::string, UsagePtr> usages_;
    std::size_t bytes_ = 0;  // of usages_
    double previous_seconds_ = 0;
};

}  // namespace apiserver::flow
