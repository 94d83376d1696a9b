#include "simulate/fewest_cures.h"

#include <algorithm>
#include <optional>

namespace simulate {
namespace {

bool adds_room(const Weakness& weakness) {
    return weakness.worst.cause == Cause::kNoRoom;
}

class Search {
  public:
    Search(std::vector<Weakness> weaknesses, const CureLab& lab)
        : best_(std::move(weaknesses)), all_steps_(steps_of(best_)), lab_(lab) {
        std::map<std::string, std::set<std::string>> cured;  // workloads, by group
        for (const Weakness& one : best_)
            if (!adds_room(one) && !one.cure.steps.empty() && !one.worst.group.empty())
                cured[one.worst.group].insert(one.worst.workload);
        for (const auto& [group, workloads] : cured)
            if (workloads.size() > 1) sharing_.insert(workloads.begin(), workloads.end());
        for (const Weakness& one : best_)
            if (adds_room(one) || sharing_.contains(one.worst.workload))
                trials_.insert(trials_.end(), one.trials.begin(), one.trials.end());
    }

    base::Status drop_shared_cures() {
        for (const std::string& id : sharing_) {
            auto fewer = best_;
            for (Weakness& one : fewer)
                if (one.worst.workload == id && !adds_room(one) && !one.cure.steps.empty())
                    one.cure = needless_cure();
            TRY_VOID(accept_if_enough(std::move(fewer), [&](const Finding& finding) {
                return finding.workload == id && finding.cause != Cause::kNoRoom;
            }));
        }
        return {};
    }

    base::Status drop_nodes(NodesNeeded needed) {
        for (auto& [place, count] : needed)
            while (count > 0 && std::ranges::any_of(best_, adds_room)) {
                --count;
                auto fewer = best_;
                for (Weakness& one : fewer) {
                    if (!adds_room(one)) continue;
                    one.cure = lab_.cure_of(one, needed);
                    if (one.cure.steps.empty()) one.cure = needless_cure();
                }
                TRY(const bool is_enough, accept_if_enough(std::move(fewer), [](const Finding& f) {
                        return f.cause == Cause::kNoRoom;
                    }));
                if (is_enough) continue;
                ++count;
                break;
            }
        return {};
    }

    std::vector<Weakness> result() && { return std::move(best_); }

  private:
    // They are enough if they leave no finding that `is_target`, and none that all cures remove.
    base::Result<bool> accept_if_enough(std::vector<Weakness> fewer,
                                        const std::function<bool(const Finding&)>& is_target) {
        const json::array steps = steps_of(fewer);
        if (steps.empty()) return false;
        TRY(const auto left, lab_.findings_after(steps, trials_));
        if (std::ranges::any_of(left, is_target)) return false;
        if (!left.empty() && !incurable_) {
            TRY(incurable_, lab_.findings_after(all_steps_, trials_));
        }
        const auto is_incurable = [&](const Finding& finding) {
            return std::ranges::any_of(*incurable_, [&](const Finding& other) {
                return other.workload == finding.workload && other.cause == finding.cause;
            });
        };
        if (!std::ranges::all_of(left, is_incurable)) return false;
        best_ = std::move(fewer);
        return true;
    }

    std::vector<Weakness> best_;
    const json::array all_steps_;
    const CureLab& lab_;
    std::set<std::string> sharing_;  // workloads
    json::array trials_;             // that showed what may be left out
    std::optional<std::vector<Finding>> incurable_;
};

}  // namespace

json::array steps_of(const std::vector<Weakness>& weaknesses) {
    json::array out;
    for (const Weakness& weakness : weaknesses) {
        const auto earlier = std::ssize(out);
        for (const auto& step : weakness.cure.steps)
            if (std::count(out.begin(), out.begin() + earlier, step) == 0) out.push_back(step);
    }
    return out;
}

base::Result<std::vector<Weakness>> with_fewest_cures(std::vector<Weakness> weaknesses,
                                                      NodesNeeded needed, const CureLab& lab) {
    Search search(std::move(weaknesses), lab);
    TRY_VOID(search.drop_shared_cures());
    TRY_VOID(search.drop_nodes(std::move(needed)));
    return std::move(search).result();
}

}  // namespace simulate
