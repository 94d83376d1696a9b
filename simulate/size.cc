#include "simulate/size.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "simulate/forks.h"
#include "simulate/report/report.h"
#include "simulate/report/verdict.h"
#include "simulate/simulation.h"

namespace simulate {
namespace {

// A count for each pool that has a maximum.
using Sizes = std::vector<std::size_t>;

class SizeSearch {
  public:
    SizeSearch(const Scenario& scenario, const Dump& dump, std::size_t seeds,
               const Progress& progress)
        : scenario_(scenario), dump_(dump), seeds_(seeds), progress_(progress) {
        for (const NodePool& pool : scenario.nodes)
            if (pool.max) pools_.push_back(&pool);
    }

    base::Result<json::object> run() {
        if (scenario_.expectations.empty() || pools_.empty())
            return base::invalid_argument(scenario_.name +
                                          ": size needs an expectation, and a pool with max");
        if (std::ranges::count(scenario_.expectations, "cost", &Expectation::metric) > 0)
            return base::invalid_argument(
                scenario_.name + ": size minimizes cost, so it takes no expectation about it");
        for (const NodePool& pool : scenario_.nodes) {
            if (pool.max || !pool.price) continue;
            std::size_t count = pool.count.value_or(0);
            if (!pool.count) {
                TRY(const auto members, nodes_matching(*pool.like, dump_.objects));
                count = members.size();
            }
            fixed_cost_ += *pool.price * static_cast<double>(count);
        }
        Sizes largest;
        for (const NodePool* pool : pools_) {
            if (pool->price.value_or(0) == 0)
                return base::invalid_argument(pool->origin + ": size needs its price");
            largest.push_back(*pool->max);
        }
        TRY(const bool is_possible, suffices(largest));
        if (!is_possible) return report();
        // Each pool in turn is the first to shrink.
        for (std::size_t first = 0; first < pools_.size(); ++first)
            TRY_VOID(shrink(largest, first));
        for (Sizes before; before != best_;) {
            before = best_;
            for (std::size_t from = 0; from < pools_.size(); ++from)
                for (std::size_t to = 0; to < pools_.size(); ++to)
                    if (from != to) TRY_VOID(exchange(from, to));
        }
        return report();
    }

  private:
    double cost_of(const Sizes& sizes) const {
        double out = fixed_cost_;
        for (std::size_t i = 0; i < sizes.size(); ++i)
            out += *pools_[i]->price * static_cast<double>(sizes[i]);
        return std::round(out * 1e6) / 1e6;
    }

    std::string text_of(const Sizes& sizes) const {
        std::vector<std::string> parts(sizes.size());
        for (std::size_t i = 0; i < sizes.size(); ++i)
            parts[i] = counted(sizes[i], "node") + " in " + pools_[i]->name;
        return fmt::format("{}", fmt::join(parts, ", "));
    }

    base::Result<json::array> simulate(const Sizes& sizes) {
        const auto run_one = [&](std::size_t index) {
            Scenario fixed = scenario_;
            fixed.seed = static_cast<std::int64_t>(static_cast<std::uint64_t>(fixed.seed) + index);
            for (auto size = sizes.begin(); NodePool & pool : fixed.nodes)
                if (std::exchange(pool.max, std::nullopt)) pool.count = *size++;
            return run_scenario(fixed, dump_, [](double, const std::string&) {});
        };
        return run_forked(seeds_, run_one, [&](std::size_t done) {
            progress_(static_cast<double>(done) / static_cast<double>(seeds_),
                      "trying " + text_of(sizes));
        });
    }

    // The first call is for the largest sizes.
    base::Result<bool> suffices(const Sizes& sizes) {
        if (const auto known = verdicts_.find(sizes); known != verdicts_.end())
            return known->second != Verdict::kFail;
        const bool is_first = verdicts_.empty();
        auto runs = simulate(sizes);
        // In a smaller cluster, a step may lack the nodes that it names.
        if (!runs && (is_first || runs.error().code != base::Code::kInvalidArgument))
            return runs.error();
        Verdict& verdict = verdicts_[sizes] = runs ? worst_verdict(*runs) : Verdict::kFail;
        if (!runs) return false;
        if (verdict == Verdict::kInconclusive && !is_first && verdicts_.at(best_) == Verdict::kPass)
            verdict = Verdict::kFail;
        // Pods that do not fit from the start would never be seen to go down.
        for (const auto& run : *runs) {
            const auto serving = run.at("summary").at("servingPodsAtStart").to_number<double>();
            if (is_first) fully_serving_ = std::min(fully_serving_, serving);
            if (serving < fully_serving_) verdict = Verdict::kFail;
        }
        if (is_first || (verdict != Verdict::kFail && cost_of(sizes) < cost_of(best_))) {
            best_ = sizes;
            best_run_ = *std::ranges::find(*runs, verdict, run_verdict);
        }
        return verdict != Verdict::kFail;
    }

    // `sizes` suffice. Bisects one pool after the other.
    base::Status shrink(Sizes sizes, std::size_t first) {
        for (std::size_t turn = 0; turn < sizes.size(); ++turn) {
            const std::size_t i = (first + turn) % sizes.size();
            for (std::size_t low = pools_[i]->min; low < sizes[i];) {
                Sizes smaller = sizes;
                smaller[i] = (low + sizes[i]) / 2;
                TRY(const bool is_enough, suffices(smaller));
                if (is_enough)
                    sizes = smaller;
                else
                    low = smaller[i] + 1;
            }
        }
        return {};
    }

    // Trades as few nodes of one pool as possible for nodes of another that cost less.
    base::Status exchange(std::size_t from, std::size_t to) {
        Sizes sizes = best_;
        const auto is_cheaper = [&] { return cost_of(sizes) < cost_of(best_); };
        if (++sizes[to] > pools_[to]->max) return {};
        while (!is_cheaper() && sizes[from] > pools_[from]->min)
            --sizes[from];
        if (!is_cheaper()) return {};
        while (is_cheaper() && sizes[to] <= pools_[to]->max)
            ++sizes[to];
        --sizes[to];
        TRY(const bool is_enough, suffices(sizes));
        return is_enough ? shrink(sizes, to) : base::Status();
    }

    json::object row_of(const Sizes& sizes) const {
        json::object pools;
        for (std::size_t i = 0; i < sizes.size(); ++i)
            pools[pools_[i]->name] = sizes[i];
        return {{"verdict", verdict_name(verdicts_.at(sizes))},
                {"pools", pools},
                {"costPerHour", cost_of(sizes)}};
    }

    json::object report() const {
        json::object size = row_of(best_);
        size["answer"] =
            verdicts_.at(best_) == Verdict::kFail
                ? fmt::format("Even the largest pools fail: {}.", text_of(best_))
                : fmt::format("{}, for {} per hour: the cheapest of {} tried with {}.",
                              text_of(best_), cost_of(best_), counted(verdicts_.size(), "size"),
                              counted(seeds_, "seed"));
        auto& tried = size["tried"].emplace_array();
        for (const auto& [sizes, verdict] : verdicts_)
            tried.push_back(row_of(sizes));
        return {{"size", std::move(size)}, {"runs", json::array(1, best_run_)}};
    }

    const Scenario& scenario_;
    const Dump& dump_;
    const std::size_t seeds_;
    const Progress& progress_;
    std::vector<const NodePool*> pools_;
    std::map<Sizes, Verdict> verdicts_;
    double fully_serving_ = INFINITY;  // replicas at time zero, with the largest sizes
    double fixed_cost_ = 0;            // per hour, of the other pools
    Sizes best_;
    json::value best_run_;
};

}  // namespace

base::Result<json::object> run_size(const Scenario& scenario, const Dump& dump, std::size_t seeds,
                                    const Progress& progress) {
    return SizeSearch(scenario, dump, seeds, progress).run();
}

}  // namespace simulate
