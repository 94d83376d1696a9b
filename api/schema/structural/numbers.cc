#include "api/schema/structural/numbers.h"

#include <fmt/format.h>

#include <cmath>

#include "api/ungated.h"

namespace api::structural {

namespace json = boost::json;

bool is_whole(double value) {
    constexpr double kGreatest = 9007199254740991;  // 2^53-1
    return std::abs(value) <= kGreatest &&
           std::abs(value - std::round(value)) <= 1e-9 * std::abs(value);
}

namespace {

class Checker {
  public:
    Checker(const json::value& number, const Node& node)
        : node_(node), integer_(is_integer(number)), value_(as_double(number)) {
        if (integer_) exact_ = number.to_number<std::int64_t>();
    }

    std::vector<NumberFault> run() {
        check_range(value_, "Checked");
        if (node_.multiple_of) check_multiple(*node_.multiple_of);
        if (node_.minimum) check_minimum(*node_.minimum);
        if (node_.maximum) check_maximum(*node_.maximum);
        return std::move(faults_);
    }

  private:
    void fault(std::string text) { faults_.push_back({std::move(text), false}); }

    // One of the schema's own numbers, as the value is compared with it: upstream cuts it to an
    // integer for integers, where the type takes it.
    double bound(double v, std::string_view what) {
        return check_range(v, what) && integer_ ? std::trunc(v) : v;
    }

    // The value itself and the schema's own numbers must be what type and format say.
    bool check_range(double v, std::string_view what) {
        const bool integer = node_.type == Node::Type::kInteger;
        const std::string named = has_change("CRDNumericFormats") ? node_.format : "";
        const bool int32 = named == "int32";
        const double limit = int32 ? 2147483648.0 : 9223372036854775808.0;
        // What is rounded to the greatest float still fits.
        constexpr double kGreatestFloat = 3.4028235677973366e38;
        bool fits = true;
        if (integer)
            fits = v == std::trunc(v) && v >= -limit && (v < limit || (integer_ && !int32));
        else if (named == "float")
            fits = std::abs(v) < kGreatestFloat;
        if (fits) return true;
        const std::string format = named.empty() ? "(default format)" : "with format " + named;
        faults_.push_back({fmt::format("{} value must be of type {} {}", what,
                                       integer ? "integer" : "number", format),
                           true});
        return false;
    }

    void check_multiple(double factor) {
        factor = bound(factor, "MultipleOf");
        if (factor <= 0) return faults_.push_back({"", false, factor});
        const bool multiple = integer_ && factor == std::trunc(factor) && factor < 9e18
                                  ? exact_ % static_cast<std::int64_t>(factor) == 0
                                  : is_whole(factor < 1 ? 1 / factor * value_ : value_ / factor);
        if (!multiple) fault("should be a multiple of " + go_float(factor));
    }

    // -1, 0 or 1. Integers are compared as such: doubles do not tell large ones apart.
    int compare(double limit) const {
        if (integer_ && limit == std::trunc(limit) && std::abs(limit) < 9e18) {
            const auto l = static_cast<std::int64_t>(limit);
            return exact_ < l ? -1 : exact_ > l ? 1 : 0;
        }
        return value_ < limit ? -1 : value_ > limit ? 1 : 0;
    }

    void check_minimum(double limit) {
        limit = bound(limit, "Minimum boundary");
        const bool exclusive = node_.exclusive_minimum;
        if (compare(limit) < (exclusive ? 1 : 0))
            fault((exclusive ? "should be greater than " : "should be greater than or equal to ") +
                  go_float(limit));
    }

    void check_maximum(double limit) {
        limit = bound(limit, "Maximum boundary");
        const bool exclusive = node_.exclusive_maximum;
        if (compare(limit) > (exclusive ? -1 : 0))
            fault((exclusive ? "should be less than " : "should be less than or equal to ") +
                  go_float(limit));
    }

    const Node& node_;
    bool integer_;
    double value_;
    std::int64_t exact_ = 0;
    std::vector<NumberFault> faults_;
};

}  // namespace

std::vector<NumberFault> number_faults(const json::value& number, const Node& node) {
    return Checker(number, node).run();
}

}  // namespace api::structural
