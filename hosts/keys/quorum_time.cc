#include "hosts/keys/quorum_time.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <future>

#include "base/guarded.h"
#include "hosts/keys/host_files.h"
#include "hosts/system/http_call.h"

namespace hosts {

namespace {

using std::chrono::seconds;
using ClockOffset = std::optional<seconds>;

bool clock_agrees(const ClockOffset& offset) {
    return offset && std::chrono::abs(*offset) <= kClockTolerance;
}

std::ptrdiff_t count_agreeing(const QuorumTime& time) {
    return 1 +
           std::ranges::count_if(time.offsets, [](auto& one) { return clock_agrees(one.second); });
}

std::ptrdiff_t count_differing(const QuorumTime& time) {
    return std::ranges::count_if(time.offsets,
                                 [](auto& one) { return one.second && !clock_agrees(one.second); });
}

base::Error wrong_clock(const char* problem, const QuorumTime& time) {
    std::vector<std::string> others;
    for (const auto& [url, offset] : time.offsets) {
        if (!offset)
            others.push_back(url + " does not respond");
        else if (!clock_agrees(offset))
            others.push_back(fmt::format("{} is {} s {}", url, std::abs(offset->count()),
                                         offset->count() > 0 ? "ahead" : "behind"));
    }
    return {base::Code::kFailedPrecondition,
            fmt::format("{}: {}", problem, fmt::join(others, ", ")),
            std::make_shared<WrongClock>()};
}

// The least offset that the round trip cannot explain.
ClockOffset query_clock(const std::string& url, const net::ClientTls& tls) {
    const std::time_t sent = std::time(nullptr);
    const auto response = tools::http_call(url + "/version", tls, seconds(2));
    if (!response) return std::nullopt;
    const std::string date(response->headers.get("date"));
    std::tm parts{};
    if (::strptime(date.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &parts) == nullptr)
        return std::nullopt;
    const std::time_t theirs = ::timegm(&parts);
    return seconds(theirs - std::clamp(theirs, sent, std::max(sent, std::time(nullptr))));
}

void query_silent_voters(const HostFiles& files, const std::vector<std::string>& voters,
                         QuorumTime* time) {
    net::ClientTls tls{.skip_verify = true};
    tls.certificate = tls.key = net::PemSource::from_file(files.master());
    std::map<std::string, std::future<ClockOffset>> queries;
    for (const std::string& url : voters)
        if (!time->offsets[url])
            queries[url] = std::async(std::launch::async, query_clock, url, tls);
    for (auto& [url, query] : queries)
        time->offsets[url] = query.get();
}

// It changes only when the clock is stepped, or the host is suspended.
std::chrono::nanoseconds wall_minus_steady() {
    return Clock::now().time_since_epoch() - std::chrono::steady_clock::now().time_since_epoch();
}

struct RecentTime {
    bool is_before_a_step() const {
        return std::chrono::abs(clock_base - wall_minus_steady()) >= seconds(1);
    }

    QuorumTime time;
    std::vector<std::string> voters;
    base::SteadyTime until;
    std::chrono::nanoseconds clock_base{0};
};

}  // namespace

bool is_wrong_clock(const base::Error& error) {
    return dynamic_cast<const WrongClock*>(error.detail.get()) != nullptr;
}

QuorumTime QuorumTime::measure(const HostFiles& files) {
    static base::Guarded<RecentTime> recent;
    const auto now = std::chrono::steady_clock::now();
    RecentTime next{{}, files.voters(), now, wall_minus_steady()};
    RecentTime last = *recent.lock();
    if (last.is_before_a_step()) last = {};
    if (now < last.until && last.voters == next.voters) return last.time;
    query_silent_voters(files, next.voters, &next.time);
    // One timeout may be a pause of this host, and silence lets it rely on its own clock.
    if (!next.time.check_confirmed()) query_silent_voters(files, next.voters, &next.time);
    // A step would pass for a long round trip, which explains any offset.
    if (next.is_before_a_step()) return measure(files);
    // A network outage does not make a wrong clock right.
    for (auto& [url, offset] : next.time.offsets)
        if (!offset && !clock_agrees(last.time.offsets[url])) offset = last.time.offsets[url];
    next.until = std::chrono::steady_clock::now() + seconds(next.time.check_confirmed() ? 600 : 2);
    *recent.lock() = next;
    return next.time;
}

base::Status QuorumTime::check_not_outvoted() const {
    if (count_differing(*this) <= count_agreeing(*this)) return {};
    return wrong_clock("this host's clock differs from the other nodes'", *this);
}

base::Status QuorumTime::check_confirmed() const {
    TRY_VOID(check_not_outvoted());
    if (2 * count_agreeing(*this) > std::ssize(offsets) + 1) return {};
    return wrong_clock("no quorum confirms this host's clock", *this);
}

base::Status QuorumTime::check_unanimous() const {
    TRY_VOID(check_confirmed());
    if (count_differing(*this) == 0) return {};
    return wrong_clock("another node's clock differs", *this);
}

seconds QuorumTime::lead() const {
    seconds out{0};
    for (const auto& [url, offset] : offsets)
        if (clock_agrees(offset)) out = std::max(out, offset.value_or(out));
    return out;
}

}  // namespace hosts
