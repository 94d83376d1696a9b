#include "hosts/worker/steps.h"

#include <algorithm>

#include "hosts/system/progress.h"
#include "hosts/worker/evidence.h"

namespace tools {

using namespace std::chrono_literals;

bool Steps::step(const std::string& name, base::Millis period,
                 const std::function<base::Status()>& work) {
    Step& state = steps_[name];
    if (state.problem.empty()) state.tolerated_since = std::chrono::steady_clock::now();
    if (std::chrono::steady_clock::now() >= state.due && g_is_interrupted == 0) {
        const base::Status done = work();
        std::string problem = done ? "" : with_logged_error(done.error().message);
        if (done) state.repairs = 0;
        std::ranges::replace(problem, '\n', ' ');
        if (problem != std::exchange(state.problem, problem))
            say("{}: {}", name, done ? "ok" : problem);
        state.retry = done ? 0ms : std::min(period, state.retry * 9 / 8 + 50ms);
        state.due = std::chrono::steady_clock::now() + (done ? period : state.retry);
    }
    return state.problem.empty();
}

void Steps::repair(const std::string& name, base::Millis patience,
                   const std::function<base::Status()>& cure) {
    Step& state = steps_[name];
    const auto now = std::chrono::steady_clock::now();
    if (state.problem.empty() || now < state.tolerated_since + patience * (1 + state.repairs))
        return;
    state.repairs = std::min(state.repairs + 1, 10);
    say("{}: repairing", name);
    if (const auto done = cure(); !done) say("{}: {}", name, done.error().message);
    state.tolerated_since = now;
}

void Steps::make_all_due() {
    for (auto& [name, state] : steps_)
        state.due = {};
}

std::string Steps::problems() const {
    std::string out;
    for (const auto& [name, state] : steps_)
        if (!state.problem.empty() && name != "report" && out.find(state.problem) == out.npos)
            out += state.problem + "\n";
    return out;
}

}  // namespace tools
