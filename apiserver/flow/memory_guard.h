#pragma once
// MemoryGuard: keeps the clients of one API loop within the MemoryBudget. Under pressure it drops
// what the heaviest tenants (tenant.h) hold, and rejects their further requests. API loop.

#include <array>
#include <string>

#include "apiserver/flow/consumer.h"
#include "apiserver/flow/memory_budget.h"
#include "apiserver/request/request_info.h"

namespace apiserver::flow {

// Deletions and Lease renewals. They need little memory, and are never rejected for it.
bool is_essential(const RequestInfo& request, std::size_t body_bytes);

class MemoryGuard {
  public:
    using Lists = std::array<Consumers*, 3>;

    // Both outlive it.
    MemoryGuard(MemoryBudget& budget, Lists consumers) : budget_(budget), consumers_(consumers) {}

    // As often as the caller likes, but not from within a handler of a connection or a watch.
    void check(base::SteadyTime now);

    bool admits(const std::string& user, const RequestInfo& request, std::size_t body_bytes) const;
    // Whether `user` may make the stored objects larger by `bytes`. If so, they are counted.
    bool reserve_growth(const std::string& user, std::size_t bytes);
    Severity severity() const { return pressure_.memory; }
    const MemoryBudget& budget() const { return budget_; }

  private:
    // False if there was nothing to shed.
    bool shed();
    bool may_grow(std::string_view tenant) const;

    MemoryBudget& budget_;
    Lists consumers_;
    Pressure pressure_;
    base::SteadyTime next_sample_;
    base::SteadyTime next_shedding_;
    base::SteadyTime next_log_;
};

}  // namespace apiserver::flow
