#include "apiserver/flow/memory_budget.h"

#include <algorithm>

#include "base/cgroup.h"
#include "base/conditions.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/metrics.h"

namespace apiserver::flow {

std::size_t MemoryBudget::default_limit() {
    return std::max(kMinLimit, base::available_memory_bytes() / 4 * 3);
}

MemoryBudget::MemoryBudget(std::size_t limit, std::function<std::size_t()> measure)
    : limit_(limit), measure_(std::move(measure)) {
    base::metrics()
        .gauge("coxswain_memory_limit_bytes", "The memory budget of the process (--memory-limit).")
        .set(static_cast<std::int64_t>(limit));
    tick();
}

Severity MemoryBudget::sample() {
    const std::size_t used = measure_();
    used_ = used;
    return base::overload::memory_severity(used, limit_);
}

std::size_t MemoryBudget::excess() const {
    const std::size_t used = used_;
    return used - std::min(used, base::overload::memory_target(limit_));
}

void MemoryBudget::release() {
    if (releasing_.exchange(true)) return;
    std::call_once(releaser_started_,
                   [this] { releaser_ = std::make_unique<base::WorkerPool>("api-memory", 1); });
    releaser_->submit([this] {
        base::release_free_memory();
        releasing_ = false;
    });
}

void MemoryBudget::note_growth(std::string_view tenant, std::size_t bytes) {
    const std::lock_guard lock(growth_mutex_);
    growth_[std::string(tenant)] += static_cast<double>(bytes);
}

bool MemoryBudget::is_heavy_writer(std::string_view tenant) const {
    const std::lock_guard lock(growth_mutex_);
    const auto it = growth_.find(tenant);
    return it != growth_.end() && it->second > static_cast<double>(limit_) / 32;
}

void MemoryBudget::note_shedding(const std::vector<std::string>& tenants) {
    shedding_ = true;
    const std::lock_guard lock(growth_mutex_);
    for (const std::string& tenant : tenants)
        shed_tenants_[tenant] = 2;
}

bool MemoryBudget::is_being_shed(std::string_view tenant) const {
    const std::lock_guard lock(growth_mutex_);
    return shed_tenants_.contains(tenant);
}

bool MemoryBudget::reserve_overdraft(std::string_view tenant, std::size_t bytes) {
    constexpr std::size_t kTenantOverdraftBytes = 256 << 10;
    const std::lock_guard lock(growth_mutex_);
    if (bytes > kTenantOverdraftBytes || total_overdraft_ + bytes > limit_ / 64) return false;
    std::size_t& overdraft = overdrafts_[std::string(tenant)];
    if (overdraft + bytes > kTenantOverdraftBytes) return false;
    overdraft += bytes;
    total_overdraft_ += bytes;
    return true;
}

void MemoryBudget::fade_growth() {
    // A half-life of about ten minutes.
    constexpr double kFade = 0.999;
    constexpr double kForgottenPerSecond = 1 << 10;
    const std::lock_guard lock(growth_mutex_);
    overdrafts_.clear();
    total_overdraft_ = 0;
    for (auto it = growth_.begin(); it != growth_.end();) {
        it->second = it->second * kFade - kForgottenPerSecond;
        it = it->second <= 0 ? growth_.erase(it) : std::next(it);
    }
}

void MemoryBudget::tick() {
    static auto& used = base::metrics().gauge("coxswain_memory_used_bytes",
                                              "Resident anonymous memory of the process. "
                                              "Load is shed above 80% of the budget.");
    static auto& stored = base::metrics().gauge(
        "coxswain_memory_stored_pressure",
        "1 if the stored objects fill more than 80% of the memory budget, otherwise 0.");
    constexpr int kLogEverySeconds = 60;
    const bool shedding = shedding_.exchange(false);
    if (sample() == Severity::kNone) {
        stored_seconds_ = 0;
        fade_growth();
    } else if (!shedding && ++stored_seconds_ % kLogEverySeconds == kStoredAfterSeconds) {
        LOG_WARN(
            "apiserver",
            "the stored objects are approaching the memory limit: {} of {} MiB are in use, "
            "and near the limit new objects are rejected. Delete objects, or raise --memory-limit",
            used_ >> 20, limit_ >> 20);
    }
    used.set(static_cast<std::int64_t>(used_.load()));
    stored.set(is_full_of_stored_objects() ? 1 : 0);
    if (is_full_of_stored_objects())
        base::report_failure(base::ConditionType::kMemory, "",
                             fmt::format("{} of {} MiB are in use", used_ >> 20, limit_ >> 20));
    else
        base::report_success(base::ConditionType::kMemory);
    const std::lock_guard lock(growth_mutex_);
    for (auto it = shed_tenants_.begin(); it != shed_tenants_.end();)
        it = --it->second == 0 ? shed_tenants_.erase(it) : std::next(it);
}

}  // namespace apiserver::flow
