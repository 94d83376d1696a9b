// model: searches all schedules of raft::Core within bounds. See docs/internals/model-check.md.

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <charconv>
#include <cstdio>
#include <span>
#include <sstream>
#include <vector>

#include "base/file.h"
#include "base/planted.h"
#include "test/model/search.h"
#include "test/support/source_root.h"

namespace {

constexpr std::string_view kUsage =
    R"(usage: model [--long | --planted | [--plant BUG] [--minutes N] BOUND...]

Without arguments, it runs the quick searches of test/data/model_bounds.txt.
  --long       Run the long searches of that file.
  --planted    Check that each known bug is found.
  --plant BUG  Search with a known bug of base/planted.h.
  --minutes N  Stop after this time, and report how deep the search was.
  BOUND        For example: voters=3 elections=2 rollbacks=1 coarse
)";

struct Job {
    std::string bounds;
    std::string bug;  // planted, and expected to be found
    int minutes = 0;  // 0: it must be complete
};

[[noreturn]] void refuse(std::string_view why) {
    fmt::print(stderr, "{}\n", why);
    std::exit(2);
}

Job parse_job(std::span<const std::string> words) {
    Job job;
    std::vector<std::string> bounds;
    for (std::size_t i = 0; i < words.size(); ++i) {
        if (!words[i].starts_with("-")) {
            bounds.push_back(words[i]);
        } else if (words[i] == "--plant" && i + 1 < words.size()) {
            job.bug = words[++i];
        } else if (words[i] == "--minutes" && i + 1 < words.size()) {
            const std::string& text = words[++i];
            const char* end = text.data() + text.size();
            if (std::from_chars(text.data(), end, job.minutes).ptr != end || job.minutes <= 0)
                refuse(fmt::format("invalid --minutes {}: expected a positive number", text));
        } else {
            refuse(kUsage);
        }
    }
    job.bounds = fmt::format("{}", fmt::join(bounds, " "));
    return job;
}

// Each line has the name of its suite, and then the arguments of a search.
std::vector<Job> jobs_of(std::string_view suite) {
    std::vector<Job> out;
    std::istringstream lines(
        base::read_file(source_root() + "/test/data/model_bounds.txt").value());
    for (std::string line; std::getline(lines, line);) {
        std::istringstream in(line);
        const std::vector<std::string> words{std::istream_iterator<std::string>(in), {}};
        if (!words.empty() && words.front() == suite)
            out.push_back(parse_job(std::span(words).subspan(1)));
    }
    return out;
}

// Prints one line of TAP. Whether the result is the expected one.
bool run(const Job& job, bool prints_planted_trace) {
    const auto bounds = model::parse_bounds(job.bounds);
    if (!bounds) refuse(bounds.error().message);
    if (!base::plant(job.bug)) refuse(fmt::format("base/planted.h has no bug named {}", job.bug));
    model::Budget budget;
    if (job.minutes > 0) budget.time = std::chrono::minutes(job.minutes);
    budget.memory_bytes =
        static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE)) / 2;
    const model::Finding found = model::search(*bounds, budget);
    const bool is_good = job.bug.empty()
                             ? !found.violation && (found.is_complete || job.minutes > 0)
                             : found.violation.has_value();
    if (job.bug.empty() || prints_planted_trace) fmt::print("{}", found.trace);
    const std::string result =
        found.violation     ? fmt::format("after {} steps, {}", found.depth + 1, *found.violation)
        : found.is_complete ? "no violation in any schedule"
                            : fmt::format("no violation in the first {} steps", found.depth);
    fmt::print("{} - {}{}{}: {} ({} states, {} of single members)\n", is_good ? "ok" : "not ok",
               job.bug, job.bug.empty() ? "" : " ", job.bounds, result, found.states,
               found.member_states);
    std::fflush(stdout);
    return is_good;
}

}  // namespace

int main(int argc, char** argv) {
    const std::vector<std::string> arguments(argv + 1, argv + argc);
    const std::string suite = arguments.empty() ? "--quick" : arguments.front();
    const bool is_suite =
        arguments.size() <= 1 && (suite == "--quick" || suite == "--long" || suite == "--planted");
    const std::vector<Job> jobs =
        is_suite ? jobs_of(suite.substr(2)) : std::vector{parse_job(arguments)};
    fmt::print("1..{}\n", jobs.size());
    bool is_good = true;
    for (const Job& job : jobs)
        is_good = run(job, !is_suite) && is_good;
    return is_good ? 0 : 1;
}
