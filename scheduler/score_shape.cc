#include "scheduler/score_shape.h"

#include <fmt/format.h>

namespace scheduler {

base::Result<ScoreShape> ScoreShape::read(const Points& points, const std::string& field) {
    if (points.empty()) return base::invalid_argument(field + ": must have at least one point");
    ScoreShape out;
    out.points_.clear();
    for (int i = 0; i < points.size(); ++i) {
        const auto& point = points[i];
        const auto at = fmt::format("{}[{}]", field, i);
        if (point.utilization() < 0 || point.utilization() > 100)
            return base::invalid_argument(at + ".utilization: must be between 0 and 100");
        if (i > 0 && point.utilization() <= points[i - 1].utilization())
            return base::invalid_argument(
                at + ".utilization: must be greater than that of the previous point");
        if (point.score() < 0 || point.score() > 10)
            return base::invalid_argument(at + ".score: must be between 0 and 10");
        out.points_.push_back({point.utilization(), std::int64_t{point.score()} * 10});
    }
    return out;
}

std::int64_t ScoreShape::score(std::int64_t utilization) const {
    for (std::size_t i = 0; i < points_.size(); ++i) {
        const auto& to = points_[i];
        if (utilization > to.utilization) continue;
        if (i == 0) return to.score;
        const auto& from = points_[i - 1];
        return from.score + (to.score - from.score) * (utilization - from.utilization) /
                                (to.utilization - from.utilization);
    }
    return points_.back().score;
}

}  // namespace scheduler
