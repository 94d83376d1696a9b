#pragma once
// MemoryBudget: compares the memory of the process with --memory-limit. It measures what the kernel
// would kill the process for, instead of adding up estimates. All API loops share one; any thread.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/loop.h"
#include "base/overload.h"

namespace apiserver::flow {

using base::overload::Action;
using base::overload::Pressure;
using base::overload::Severity;

class MemoryBudget {
  public:
    // The datastore's caches and buffers alone need most of this.
    static constexpr std::size_t kMinLimit = std::size_t{256} << 20;
    // Three quarters of the cgroup's or the machine's memory. The rest is for the controllers, the
    // scheduler and socket buffers.
    static std::size_t default_limit();

    // `measure` returns the bytes in use.
    MemoryBudget(std::size_t limit, std::function<std::size_t()> measure);

    Severity sample();
    std::size_t limit() const { return limit_; }
    // At the last sample.
    std::size_t used() const { return used_; }
    // Bytes above memory_target().
    std::size_t excess() const;

    // Has the allocator return free pages to the kernel, in the background.
    void release();
    // Once a second, by one loop. Pressure that lasts while no loop calls note_shedding() comes
    // from the stored objects.
    void tick();
    void note_growth(std::string_view tenant, std::size_t bytes);
    // Whether `tenant` has recently enlarged the stored objects by over 1/32 of the limit.
    bool is_heavy_writer(std::string_view tenant) const;
    // For status updates and new Leases of a tenant that may not grow. Until the pressure ends,
    // each tenant gets 256 KiB, and all together 1/64 of the limit.
    bool reserve_overdraft(std::string_view tenant, std::size_t bytes);
    // The load of `tenants` was shed. They are is_being_shed() for the next two ticks.
    void note_shedding(const std::vector<std::string>& tenants);
    bool is_being_shed(std::string_view tenant) const;
    bool is_full_of_stored_objects() const { return stored_seconds_ >= kStoredAfterSeconds; }

  private:
    static constexpr int kStoredAfterSeconds = 3;

    void fade_growth();

    const std::size_t limit_;
    const std::function<std::size_t()> measure_;
    std::atomic<std::size_t> used_ = 0;
    std::atomic<bool> releasing_ = false;
    std::atomic<bool> shedding_ = false;
    std::atomic<int> stored_seconds_ = 0;
    mutable std::mutex growth_mutex_;
    // These four are under growth_mutex_. The growth fades, except under pressure.
    std::map<std::string, double, std::less<>> growth_;  // bytes by tenant
    std::map<std::string, std::size_t> overdrafts_;
    std::size_t total_overdraft_ = 0;
    std::map<std::string, int, std::less<>> shed_tenants_;  // the ticks that are left
    std::once_flag releaser_started_;
    std::unique_ptr<base::WorkerPool> releaser_;
};

}  // namespace apiserver::flow
