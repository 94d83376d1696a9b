#pragma once
// RateSearch: finds the highest rate that holds, to within 5%, if lower rates hold too. It doubles
// the rate until one fails, and then bisects. Pure.

#include <algorithm>
#include <cmath>
#include <optional>

namespace tools::bench {

class RateSearch {
  public:
    // `peak` is the rate of a closed loop. No rate below a 200th of that is tried.
    explicit RateSearch(double peak) : peak_(peak) {}

    // The rate to try, with three significant digits. Nothing at the end.
    std::optional<double> next() const {
        if (peak_ <= 0) return std::nullopt;
        if (failed_ == 0) return rounded(std::max(peak_ / 2, 2 * held_));
        if (held_ >= 0.95 * failed_ || (held_ == 0 && failed_ < peak_ / 100)) return std::nullopt;
        return rounded((held_ + failed_) / 2);
    }
    // The outcome of next().
    void note(double rate, bool holds) { (holds ? held_ : failed_) = rate; }

  private:
    static double rounded(double rate) {
        const double unit = std::pow(10, std::floor(std::log10(rate)) - 2);
        return std::round(rate / unit) * unit;
    }

    double peak_;
    double held_ = 0;    // the highest, or 0
    double failed_ = 0;  // the lowest, or 0
};

}  // namespace tools::bench
