#include "tools/coxctl/bench/runs.h"

#include <fmt/format.h>

#include <map>

#include "base/counted.h"
#include "tools/coxctl/bench/rate_search.h"

namespace tools::bench {
namespace {

// What a reader of its figures must know.
std::vector<std::string> doubts_about(const Measurement& measured) {
    std::vector<std::string> out;
    const double p99_ms = measured.latencies().percentile_ms(99);
    if (measured.is_cut_short) out.emplace_back("ended early, so that the servers do not fill up");
    if (measured.client_cpu_share > 0.9)
        out.emplace_back("kept a thread of coxctl busy, so the servers may be faster");
    else if (const double late_ms = measured.lateness.percentile_ms(99);
             late_ms > std::max(1.0, p99_ms / 2))
        out.push_back(fmt::format(
            "was limited by coxctl, which sent 1% of the requests {:.1f} ms late or more",
            late_ms));
    if (measured.held_back > measured.count / 100 && p99_ms >= 100)
        out.push_back(fmt::format(
            "had stalls of up to {:.0f} ms. Its percentiles include the {} requests that they held "
            "back",
            measured.latencies().percentile_ms(100), fmt::group_digits(measured.held_back)));
    if (measured.misses > measured.count / 10)
        out.push_back(
            fmt::format("found no key, or lost a race for one, in {}% of its operations",
                        100 * measured.misses / std::max<std::int64_t>(1, measured.count)));
    for (const auto& [code, alike] : measured.errors)
        out.push_back(fmt::format("had {} of the kind {}, such as {:?}",
                                  base::counted(alike.count, "error"), code, alike.example));
    return out;
}

class Runs {
  public:
    Runs(const std::vector<std::unique_ptr<Subject>>& subjects, const Plan& plan, Results* results)
        : subjects_(subjects), plan_(plan), results_(*results) {}

    // The subjects take turns, because the machine may be slower a minute later.
    base::Status measure(const Workload& workload) {
        if (results_.p99_ms > 0) return search(workload);
        for (const int clients : plan_.clients)
            for (const double rate : plan_.rates.empty() ? std::vector{0.0} : plan_.rates)
                for (std::size_t i = 0; i < subjects_.size(); ++i)
                    TRY_VOID(add_row(i, workload, clients, rate));
        return {};
    }

  private:
    base::Status search(const Workload& workload) {
        std::map<std::size_t, RateSearch> searches;  // by subject
        for (std::size_t i = 0; i < subjects_.size(); ++i) {
            TRY(const Row* peak, add_row(i, workload, plan_.peak_clients, 0));
            const int counted =
                workload.counts_events ? workload.watchers * workload.batch : workload.batch;
            searches.emplace(i, peak->measurement.per_second() / counted);
        }
        while (!searches.empty()) {
            for (auto at = searches.begin(); at != searches.end();) {
                TRY(const bool goes_on, step(at->first, workload, &at->second));
                at = goes_on ? std::next(at) : searches.erase(at);
            }
        }
        return {};
    }

    // False at the end of the search.
    base::Result<bool> step(std::size_t subject, const Workload& workload, RateSearch* search) {
        const auto rate = search->next();
        if (!rate) {
            results_.targets[subject].searched.insert(workload.name);
            return false;
        }
        TRY(Row* const row, add_row(subject, workload, plan_.clients.at(0), *rate));
        const Measurement& measured = row->measurement;
        // It says nothing of the rate, and a higher one would end sooner still.
        if (measured.is_cut_short && measured.seconds < to_seconds(plan_.pace.duration) / 3)
            return false;
        const Latencies latencies = measured.latencies();
        // A backlog at the end would go on growing, however short it still is.
        const bool keeps_up = 0.95 * (measured.seconds - to_seconds(latencies.percentile(10))) <=
                              to_seconds(plan_.pace.duration);
        row->holds = measured.count > 0 && measured.errors.empty() && keeps_up &&
                     latencies.percentile_ms(99) <= results_.p99_ms;
        search->note(*rate, row->holds == true);
        return true;
    }

    base::Result<Row*> add_row(std::size_t subject, const Workload& workload, int clients,
                               double rate) {
        Pace pace = plan_.pace;
        pace.clients = clients;
        pace.rate = rate;
        pace.operations = (workload.operations + workload.batch - 1) / workload.batch;
        if (pace.operations > 0 || !(workload.has_warmup || plan_.warms_up_all)) pace.warmup = {};
        const std::string what = rate > 0
                                     ? fmt::format("{} at {:.6g} a second", workload.name, rate)
                                     : workload.name + " with " + base::counted(clients, "client");
        TRY(Measurement measured, subjects_[subject]->measure(workload, pace, "Measuring " + what));
        TargetResults& target = results_.targets[subject];
        const base::Status ending = measured.ending;
        if (measured.count == 0 && measured.errors.empty()) TRY_VOID(ending);
        if (measured.count == 0 && measured.is_cut_short && (rate == 0 || results_.p99_ms == 0))
            return base::invalid_argument(what +
                                          " has written as much as a row may in its warm-up; lower "
                                          "--warmup or --value-bytes");
        for (const std::string& doubt : doubts_about(measured))
            results_.notes.push_back(
                fmt::format("On {}, {} {}.", target.description.name, what, doubt));
        Row& row = target.rows.emplace_back(Row{workload.name, clients, rate, std::move(measured)});
        TRY_VOID(ending);
        return &row;
    }

    const std::vector<std::unique_ptr<Subject>>& subjects_;
    const Plan& plan_;
    Results& results_;
};

}  // namespace

base::Status measure_all(const std::vector<std::unique_ptr<Subject>>& subjects, const Plan& plan,
                         Results* results) {
    CHECK(subjects.size() == results->targets.size());
    Runs runs(subjects, plan, results);
    for (const Workload& workload : results->workloads)
        TRY_VOID(runs.measure(workload));
    return {};
}

}  // namespace tools::bench
