#include "base/activity.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>

#include "base/quarantine.h"

namespace base {
namespace {

thread_local ActivityRecord t_own_record;
thread_local ActivityRecord* t_shared_record = nullptr;
std::atomic<void (*)(ActivityRecord*)> g_describe_account = nullptr;

ActivityRecord& thread_record() {
    return t_shared_record != nullptr ? *t_shared_record : t_own_record;
}

// The volatile accesses keep the compiler from turning it into a loop.
[[gnu::noinline]] void overflow_stack(const volatile bool* goes_on) {
    volatile bool next = *goes_on;
    if (next) overflow_stack(&next);
    next = false;
}

}  // namespace

std::string_view ActivityRecord::text() const {
    return {bytes, std::min<std::size_t>(size, sizeof bytes)};
}

void ActivityRecord::assign(std::initializer_list<std::string_view> parts) {
    std::size_t used = 0;
    for (const auto part : parts)
        used += part.copy(bytes + used, sizeof bytes - used);
    size = static_cast<std::uint32_t>(used);
}

void record_activity_in(ActivityRecord* record) {
    t_shared_record = record;
}

void describe_accounts_with(void (*describe)(ActivityRecord*)) {
    g_describe_account = describe;
}

ActivityRecord current_activity() {
    ActivityRecord out = thread_record();
    if (auto* const describe = g_describe_account.load(); describe != nullptr && out.size == 0)
        describe(&out);
    return out;
}

std::optional<ObjectActivity> ObjectActivity::parse(std::string_view text) {
    static constexpr std::pair<std::string_view, Step> kSteps[] = {
        {"handling a change of ", Step::kHandling},
        {"indexing ", Step::kIndexing},
        {"scheduling ", Step::kScheduling},
        {"syncing ", Step::kSyncing}};
    const auto take_until = [&](std::string_view end) {
        const std::string_view taken = text.substr(0, text.find(end));
        text.remove_prefix(std::min(text.size(), taken.size() + end.size()));
        return taken;
    };
    const auto is_next = [&](const auto& step) { return text.starts_with(step.first); };
    ObjectActivity out;
    if (std::ranges::none_of(kSteps, is_next)) out.controller = take_until(": ");
    const auto* step = std::ranges::find_if(kSteps, is_next);
    if (step == std::end(kSteps)) return std::nullopt;
    text.remove_prefix(step->first.size());
    out.step = step->second;
    if (out.step != Step::kSyncing) out.kind = take_until(" ");
    out.key = text;
    return out;
}

void check_failpoint() {
    static const char* const failpoints = std::getenv("COXSWAIN_FAILPOINT");
    if (failpoints == nullptr || is_quarantined()) return;
    const std::string all = std::string(";") + failpoints + ";";
    const std::string activity(current_activity().text());
    const auto has = [&](const char* action) {
        return all.find(action + activity + ";") != all.npos;
    };
    if (has(";abort:")) std::abort();
    const bool overflows = has(";overflow:");
    overflow_stack(&overflows);
    while (has(";hang:"))
        ::pause();
}

void Activity::begin(std::initializer_list<std::string_view> parts) {
    thread_record().assign(parts);
    check_failpoint();
}

Activity::~Activity() {
    thread_record().size = 0;
}

ActivityPause::ActivityPause() : paused_(thread_record().text()) {
    thread_record().size = 0;
}

ActivityPause::~ActivityPause() {
    thread_record().assign({paused_});
}

}  // namespace base
