#include "test/model/search.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <boost/unordered/unordered_flat_set.hpp>
#include <csignal>
#include <cstdio>
#include <deque>
#include <fstream>

#include "test/model/schedules.h"
#include "test/model/trace.h"

namespace model {
namespace {

std::uint64_t memory_in_use() {
    std::uint64_t all_pages = 0;
    std::uint64_t resident_pages = 0;
    std::ifstream("/proc/self/statm") >> all_pages >> resident_pages;
    return resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

class Search {
  public:
    explicit Search(const Bounds& bounds) : schedules_(bounds) {}

    Finding run(Budget budget) {
        const auto deadline = std::chrono::steady_clock::now() + budget.time;
        Finding out;
        add(schedules_.first(), {});
        std::uint64_t level_end = 1;
        for (Id number = 0; !open_.empty() && !out.violation; ++number) {
            if (number == level_end) {
                ++out.depth;
                level_end = paths_.size();
            }
            if (number % 4096 == 0 && (std::chrono::steady_clock::now() > deadline ||
                                       memory_in_use() > budget.memory_bytes))
                break;
            out.violation = expand(number);
        }
        out.states = paths_.size();
        out.member_states = schedules_.member_states();
        out.is_complete = open_.empty();
        if (out.violation)
            out.trace = raft::run_trace(
                fmt::format("# {}\n{}\nstatus\n----\n", *out.violation, commands(true)));
        return out;
    }

    // Those that lead to the step that is being taken. Taking it again may fail again.
    std::string commands(bool with_last_step) {
        std::vector<std::uint8_t> choices;
        if (with_last_step) choices.push_back(current_.step);
        for (Id at = current_.parent; at != 0; at = paths_[at].parent)
            choices.push_back(paths_[at].step);
        std::ranges::reverse(choices);
        std::vector<std::string> out = schedules_.opening();
        State state = schedules_.first();
        std::vector<Step> steps;
        for (std::size_t i = 0; i < choices.size(); ++i) {
            schedules_.steps_from(state, i == 0, &steps);
            schedules_.take(&state, steps.at(choices[i]), &out);
        }
        return fmt::format("{}", fmt::join(out, "\n"));
    }

  private:
    // How a state was first reached.
    struct Path {
        Id parent = 0;
        std::uint8_t step = 0;
    };

    void add(const State& state, Path path) {
        if (!seen_.insert(schedules_.identity(state)).second) return;
        paths_.push_back(path);
        open_.push_back(state);
    }

    sim::FaultModel::Violation expand(Id number) {
        const State state = open_.front();
        schedules_.steps_from(state, number == 0, &steps_);
        CHECK(steps_.size() <= UINT8_MAX);
        for (std::size_t i = 0; i < steps_.size(); ++i) {
            current_ = {number, static_cast<std::uint8_t>(i)};
            State next = state;
            Schedules::Taken taken = schedules_.take(&next, steps_[i], nullptr);
            if (!taken.is_within_bounds) continue;
            if (taken.violation) return std::move(taken.violation);
            add(next, current_);
        }
        open_.pop_front();
        return {};
    }

    Schedules schedules_;
    boost::unordered_flat_set<std::uint64_t> seen_;
    std::deque<Path> paths_;
    std::deque<State> open_;
    std::vector<Step> steps_;
    Path current_;
};

Search* g_search = nullptr;

// The core has called abort() on this thread, so the search is not in the middle of a change.
void print_trace(int /*signal*/) {
    std::signal(SIGABRT, SIG_DFL);
    fmt::print("# A CHECK fails one step after these commands.\n{}\n", g_search->commands(false));
    std::fflush(stdout);
}

}  // namespace

Finding search(const Bounds& bounds, Budget budget) {
    Search search(bounds);
    g_search = &search;
    std::signal(SIGABRT, print_trace);
    Finding out = search.run(budget);
    std::signal(SIGABRT, SIG_DFL);
    g_search = nullptr;
    return out;
}

}  // namespace model
