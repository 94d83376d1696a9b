// The cluster simulator's command line. Each story runs in a fork of one started cluster, so a
// crash or a hang is a finding like any other.

#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <charconv>
#include <filesystem>
#include <set>

#include "api/codec/yaml.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/planted_cluster.h"
#include "test/cluster_sim/cluster.h"
#include "test/support/source_root.h"

// Exists only in a build with -fprofile-instr-generate.
extern "C" [[gnu::weak]] int
__llvm_profile_write_file();  // NOLINT(clang-diagnostic-reserved-identifier)

namespace cluster_sim {
namespace {

constexpr const char* kUsage = R"(Usage: tools/dev sim cluster [FLAGS] [STORY.yaml...]
Plays random stories, or those in the files, and prints TAP.
  --seed N      The first seed. Default: 1.
  --seeds N     The number of seeds. Default: 100.
  --theme NAME  Skip the seeds without this theme of test/cluster_sim/grammar.yaml.
  --verbose     Print each step, write and failed request.
  --no-shrink   Print only one line for each failing seed, and continue.
  --twice       Play each story twice, and compare the traces.
  --plant BUG   Plant a known bug. Requires -Dplanted_bugs=true.
  --planted     Check that the seeds find each known bug, or that of --plant.
                A story file must fail with the bug that it is named after.
)";

// Written by the child.
struct Outcome {
    char rule[64] = {};  // empty: it passed
    char detail[1024] = {};
    Totals totals;
};

struct Options {
    std::uint64_t seed = 1;
    std::uint64_t seeds = 100;
    bool verbose = false;
    bool shrinks = true;
    bool twice = false;
    bool all_planted = false;
    std::string bug;
    std::string theme;
    std::vector<std::string> files;
};

Outcome* shared_outcome = nullptr;
bool tracing = false;

[[noreturn]] void usage_error(const std::string& message) {
    fmt::print(stderr, "{}\n", message);
    _exit(2);
}

template <class T>
T or_exit(base::Result<T> result, const std::string& file) {
    if (!result) usage_error(file + ": " + result.error().message);
    return std::move(*result);
}

std::uint64_t parse_count(std::string_view text, const char* flag) {
    std::uint64_t out = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), out);
    if (error != std::errc() || end != text.end())
        usage_error(fmt::format("{}: \"{}\" is not a number", flag, text));
    return out;
}

Options parse_options(const std::vector<std::string>& args) {
    Options out;
    for (std::size_t i = 0; i < args.size(); ++i) {
        const std::string& arg = args[i];
        const bool has_value = i + 1 < args.size();
        if (arg == "--seed" && has_value)
            out.seed = parse_count(args[++i], "--seed");
        else if (arg == "--seeds" && has_value)
            out.seeds = parse_count(args[++i], "--seeds");
        else if (arg == "--plant" && has_value)
            out.bug = args[++i];
        else if (arg == "--theme" && has_value)
            out.theme = args[++i];
        else if (arg == "--planted")
            out.all_planted = true;
        else if (arg == "--verbose")
            out.verbose = true;
        else if (arg == "--no-shrink")
            out.shrinks = false;
        else if (arg == "--twice")
            out.twice = true;
        else if (!arg.starts_with('-'))
            out.files.push_back(arg);
        else
            usage_error((arg == "--help" ? "" : "unknown or incomplete flag " + arg + "\n") +
                        kUsage);
    }
    if (!out.bug.empty() && std::ranges::count(base::kClusterBugs, out.bug) == 0)
        usage_error("--plant: " + out.bug + " is not in base/planted_cluster.h");
#ifndef COXSWAIN_PLANTED_BUGS
    if (out.all_planted || !out.bug.empty())
        usage_error("planted bugs require -Dplanted_bugs=true");
#endif
    return out;
}

class Runner {
  public:
    explicit Runner(Options options) : options_(std::move(options)) {}

    // Returns whether everything passed.
    bool run() {
        if (options_.files.empty() && options_.seeds >= kSeedsWorthWarmUp)
            warm_up(one_of_each_kind());
        if (!options_.theme.empty()) {
            if (!grammar_.at("themes").as_object().contains(options_.theme))
                usage_error("--theme: " + options_.theme + " is not in " + grammar_file_);
            grammar_.as_object()["only"] = options_.theme;
        }
        if (!options_.files.empty())
            run_files();
        else if (options_.all_planted && !options_.bug.empty())
            find_planted(options_.bug);
        else if (options_.all_planted)
            for (const auto bug : base::kClusterBugs)
                find_planted(bug);
        else
            run_seeds();
        fmt::print("1..{}\n", reported_);
        return passed_;
    }

  private:
    static constexpr std::uint64_t kSeedsWorthWarmUp = 100;

    Story one_of_each_kind() const {
        Story out;
        std::set<std::string> kinds = {"ResourceQuota"};  // would reject the others
        for (std::uint64_t seed = 1; seed <= kSeedsWorthWarmUp; ++seed)
            for (const auto& step : generate(grammar_, seed))
                if (step.contains("apply") &&
                    kinds.insert(text_at(step.at("apply").as_object(), "kind")).second)
                    out.push_back(step);
        return out;
    }

    void report(bool ok, const std::string& text) {
        passed_ = passed_ && ok;
        fmt::print("{} {} - {}\n", ok ? "ok" : "not ok", ++reported_, text);
    }

    Outcome play(const Story& story, std::string_view bug, bool is_silent = false) {
        *shared_outcome = {};
        const pid_t child = fork();
        CHECK(child >= 0, "cannot fork");
        if (child == 0) {
            const rlimit cpu_seconds{120, 121};
            setrlimit(RLIMIT_CPU, &cpu_seconds);
            if (is_silent) close(STDERR_FILENO);
            tracing = options_.verbose && !is_silent;
            base::planted_cluster_bug = bug;
            shared_outcome->totals = play_(story);
            if (__llvm_profile_write_file != nullptr) __llvm_profile_write_file();
            _exit(0);
        }
        int status = 0;
        CHECK(waitpid(child, &status, 0) == child);
        if (status == 0) return *shared_outcome;
        if (WIFSIGNALED(status) && WTERMSIG(status) == SIGXCPU)
            return {"hang", "no end in 120 CPU-seconds"};
        return {"crash", "the process died"};
    }

    void run_files() {
        for (const auto& file : options_.files) {
            const auto story = or_exit(parse_story(or_exit(base::read_file(file), file)), file);
            const bool must_fail = options_.all_planted;
            const auto bug = must_fail ? std::filesystem::path(file).stem().string() : options_.bug;
            const auto outcome = play(story, bug, must_fail);
            report((*outcome.rule != 0) == must_fail,
                   fmt::format("{} {} {}", file, outcome.rule, outcome.detail));
        }
    }

    void run_seeds() {
        Totals sum;
        std::uint64_t played = 0;
        for (auto seed = options_.seed;
             seed < options_.seed + options_.seeds && (passed_ || !options_.shrinks); ++seed) {
            const Story story = generate(grammar_, seed);
            if (story.empty()) continue;
            ++played;
            const Outcome outcome = play(story, options_.bug);
            sum.revisions += outcome.totals.revisions;
            sum.virtual_seconds += outcome.totals.virtual_seconds;
            sum.trace_hash = sum.trace_hash * 31 + outcome.totals.trace_hash;
            if (options_.twice &&
                play(story, options_.bug).totals.trace_hash != outcome.totals.trace_hash)
                report(false, fmt::format("seed {}: two runs differ", seed));
            if (!*outcome.rule) continue;
            report(false, fmt::format("seed {}: {}: {}", seed, outcome.rule, outcome.detail));
            if (options_.shrinks) explain(seed, story, outcome.rule);
        }
        report(passed_,
               fmt::format("{} seeds, {} revisions, {} virtual seconds, trace hash {:016x}", played,
                           sum.revisions, sum.virtual_seconds, sum.trace_hash));
    }

    void explain(std::uint64_t seed, const Story& story, std::string_view rule) {
        fmt::print("# Replay: tools/dev sim cluster {}--seed {} --seeds 1 --no-shrink --verbose\n",
                   options_.bug.empty() ? "" : "--plant " + options_.bug + " ", seed);
        const Story shorter = shrink(story, [&](const Story& candidate) {
            return play(candidate, options_.bug, true).rule == rule;
        });
        fmt::print(stderr, "# {}, in {} of the {} steps of seed {}\n{}", rule, shorter.size(),
                   story.size(), seed, format_story(shorter));
    }

    void find_planted(std::string_view bug) {
        for (auto seed = options_.seed; seed < options_.seed + options_.seeds; ++seed) {
            const Story story = generate(grammar_, seed);
            if (story.empty()) continue;
            const Outcome outcome = play(story, bug, true);
            if (*outcome.rule && !*play(story, "").rule)
                return report(true, fmt::format("{}: seed {}: {}: {}", bug, seed, outcome.rule,
                                                outcome.detail));
        }
        report(false, fmt::format("{}: not found in {} seeds", bug, options_.seeds));
    }

    const Options options_;
    const std::string grammar_file_ = source_root() + "/test/cluster_sim/grammar.yaml";
    boost::json::value grammar_ = or_exit(
        api::parse_yaml(or_exit(base::read_file(grammar_file_), grammar_file_)), grammar_file_);
    const std::function<Totals(const Story&)> play_ = start_cluster();
    int reported_ = 0;
    bool passed_ = true;
};

}  // namespace

void violated(std::string_view rule, const std::string& detail) {
    CHECK(shared_outcome != nullptr, "while starting: {}: {}", rule, detail);
    rule.copy(shared_outcome->rule, sizeof(Outcome::rule) - 1);
    detail.copy(shared_outcome->detail, sizeof(Outcome::detail) - 1);
    _exit(0);
}

bool is_verbose() {
    return tracing;
}

void trace(const std::string& line) {
    if (!tracing) return;
    static const auto began = base::steady_now();
    fmt::print("# {:8.3f} {}\n", std::chrono::duration<double>(base::steady_now() - began).count(),
               line);
}

}  // namespace cluster_sim

int main(int argc, char** argv) {
    using namespace cluster_sim;
    setvbuf(stdout, nullptr, _IOLBF, 0);
    base::set_log_level(base::LogLevel::kError);
    Runner runner(parse_options({argv + 1, argv + argc}));
    void* page =
        mmap(nullptr, sizeof(Outcome), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(page != MAP_FAILED);
    shared_outcome = new (page) Outcome();
    // The cluster is still running, so nothing may be destroyed.
    _exit(runner.run() ? 0 : 1);
}
