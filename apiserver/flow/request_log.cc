#include "apiserver/flow/request_log.h"

#include <fmt/format.h>

#include <algorithm>

#include "apiserver/flow/priorities.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/request/context.h"
#include "apiserver/request/tenant.h"
#include "base/clock.h"
#include "base/log.h"

namespace apiserver::flow {
namespace {

constexpr int kLinesPerSecond = 5;

std::string in_millis(std::chrono::nanoseconds time) {
    return fmt::format("{:.1f}ms", std::chrono::duration<double, std::milli>(time).count());
}

std::string log_text(std::string_view text) {
    constexpr std::size_t kLongest = 1000;
    return fmt::format("{:?}", text.substr(0, kLongest));
}

std::string describe_request(const Ticket& ticket, std::chrono::nanoseconds total) {
    const RequestContext& context = ticket.context();
    net::Exchange& exchange = *context.exchange;
    std::string out = fmt::format(
        "user={} verb={} url={} status={} source={} user_agent={} priority_level={} total={}",
        log_text(context.user.name), log_text(context.info.verb_name), log_text(exchange.target()),
        exchange.status(), log_text(exchange.request().remote_address),
        log_text(exchange.header("user-agent")),
        log_text(ticket.schema() != nullptr ? ticket.schema()->level().name : ""),
        in_millis(total));
    for (std::size_t i = 0; i < kPhaseNames.size(); ++i)
        out += fmt::format(" {}={}", kPhaseNames.at(i),
                           in_millis(ticket.time_in(static_cast<Phase>(i))));
    for (const auto& [name, time] : context.webhook_calls)
        out += fmt::format(" webhook[{}]={}", log_text(name), in_millis(time));
    out += " cpu=" + in_millis(ticket.cpu_time());
    if (!context.failure.empty()) out += " error=" + log_text(context.failure);
    return out;
}

}  // namespace

void RequestLog::observe(const Ticket& ticket) {
    const RequestContext& context = ticket.context();
    const int status = context.exchange->status();
    // Failing is how a health check reports, and load balancers ask several times a second.
    const bool failed = status >= 500 && !is_health_check(context.info);
    const auto total = base::steady_now() - ticket.arrived();
    const bool slow = slow_threshold_ > base::Millis(0) && total >= slow_threshold_ &&
                      status != 429 && !is_long_running(context.info);
    if (!failed && !slow) return;
    Quota& quota = failed ? failed_ : slow_;
    if (++quota.logged > kLinesPerSecond) {
        ++quota.suppressed;
        return;
    }
    LOG_WARN("apiserver", "{} request: {}", failed ? "failed" : "slow",
             describe_request(ticket, total));
}

void RequestLog::note_rejection(const std::string& user, std::string_view level,
                                std::string_view reason) {
    Rejections& of_user = rejections_[std::string(tenant_of(user))];
    of_user.user = user;
    ++of_user.count;
    of_user.level = level;
    of_user.reason = reason;
}

void RequestLog::note_eviction(std::string_view user, std::size_t connections) {
    if (std::exchange(logged_eviction_, true)) return;
    LOG_WARN("apiserver",
             "near the connection limit: closing the oldest of the {} connections of user={}. If "
             "they are needed, raise LimitNOFILE in the systemd unit, or ulimit -n",
             connections, log_text(user));
}

void RequestLog::tick() {
    constexpr int kRejectionsEverySeconds = 10;
    if (failed_.suppressed + slow_.suppressed > 0)
        LOG_WARN("apiserver", "{} more failed and {} more slow requests were not logged",
                 failed_.suppressed, slow_.suppressed);
    failed_ = slow_ = {};
    logged_eviction_ = false;

    quiet_seconds_ = std::max(quiet_seconds_ - 1, 0);
    if (rejections_.empty() || quiet_seconds_ > 0) return;
    quiet_seconds_ = kRejectionsEverySeconds;
    std::uint64_t total = 0;
    for (const auto& [user, of_user] : rejections_)
        total += of_user.count;
    const auto most = std::ranges::max_element(
        rejections_, {}, [](const auto& entry) { return entry.second.count; });
    LOG_WARN("apiserver",
             "rejected {} requests with 429, of which {} came from user={} priority_level={} "
             "reason={}. `coxctl top` shows who is loading the server",
             total, most->second.count, log_text(most->second.user), most->second.level,
             most->second.reason);
    rejections_.clear();
}

}  // namespace apiserver::flow
