#include "simulate/hollow/stages/stage.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <limits>

#include "api/codec/scalars.h"
#include "base/duration.h"
#include "simulate/hollow/stages/functions.h"

namespace tools::stages {
namespace {

namespace json = boost::json;
namespace cel = api::cel;
using std::chrono::milliseconds;

// What an expression may cost: far more than any published one.
constexpr std::int64_t kMostCost = 1'000'000;

const cel::TypePtr& anything() {
    static const cel::TypePtr kDyn = cel::make_type(cel::Type::Kind::kDyn);
    return kDyn;
}

// Texts, numbers and durations are all that a stage asks for.
json::value from_cel(const cel::Value& value) {
    if (const auto* b = value.as<bool>()) return *b;
    if (const auto* n = value.as<std::int64_t>()) return *n;
    if (const auto* d = value.as<double>()) return *d;
    if (value.as<cel::Value::Text>() != nullptr) return json::string(value.text());
    if (const auto* d = value.as<cel::Duration>())
        return json::string(api::codec::go_duration(d->nanos));
    if (const auto* t = value.as<cel::Timestamp>()) {
        std::string out;
        api::codec::append_rfc3339(&out, {t->seconds, t->nanos}, true);
        return json::string(out);
    }
    return json::value();
}

bool has_all(const json::value& object, const char* field,
             const std::map<std::string, std::string>& wanted) {
    if (wanted.empty()) return true;
    const auto* meta = object.get_object().if_contains("metadata");
    const auto* found = meta == nullptr ? nullptr : meta->get_object().if_contains(field);
    return found != nullptr && found->is_object() &&
           std::all_of(wanted.begin(), wanted.end(), [&](const auto& entry) {
               const auto* value = found->get_object().if_contains(entry.first);
               return value != nullptr && *value == json::value(entry.second);
           });
}

// nullopt: nothing is said, or "".
std::optional<std::int64_t> weight_of(const Stage& stage, const json::value& object) {
    if (stage.weight.from) {
        const auto said = stage.weight.from->run(object);
        if (!said.empty()) {
            if (said[0].is_number()) return said[0].to_number<double>();
            const std::string text = to_text(said[0]);
            char* end = nullptr;
            const std::int64_t out = std::strtoll(text.c_str(), &end, 0);
            return text.empty() || *end != '\0' ? std::nullopt : std::optional(out);
        }
    }
    return stage.weight.fixed.value_or(0);
}

// A time means until then.
std::optional<milliseconds> wait_of(const Amount& amount, const json::value& object, WallTime now) {
    const std::optional<milliseconds> fixed =
        amount.fixed ? std::optional(milliseconds(*amount.fixed)) : std::nullopt;
    if (!amount.from) return fixed;
    const auto said = amount.from->run(object);
    if (said.empty() || !said[0].is_string()) return fixed;
    const std::string text = to_text(said[0]);
    if (text.empty()) return std::nullopt;
    if (const auto at = api::codec::parse_rfc3339(text, false))
        return std::chrono::ceil<milliseconds>(WallTime(std::chrono::seconds(at->seconds)) +
                                               std::chrono::nanoseconds(at->nanos) - now);
    if (const auto nanos = base::parse_go_duration(text))
        return std::chrono::ceil<milliseconds>(std::chrono::nanoseconds(*nanos));
    return fixed;
}

}  // namespace

base::Result<Expression> Expression::jq(std::string_view text) {
    Expression out;
    TRY(Query query, Query::parse(text));
    out.how_ = std::move(query);
    return out;
}

base::Result<Expression> Expression::cel(std::string_view text) {
    Expression out;
    TRY(cel::Program program, cel::Program::compile(text, {{"self", anything()}}));
    out.how_ = std::move(program);
    return out;
}

std::vector<json::value> Expression::run(const json::value& object) const {
    if (const auto* query = std::get_if<Query>(&how_)) return query->run(object);
    const cel::Value self = cel::Value::from_json(object, anything());
    const auto outcome = std::get<cel::Program>(how_).run(std::span(&self, 1), kMostCost);
    if (outcome.cancelled || outcome.value.is_error() || outcome.value.is_null()) return {};
    return {from_cel(outcome.value)};
}

bool Requirement::matches(const json::value& object) const {
    const auto found = expression.run(object);
    const bool has_one = std::any_of(found.begin(), found.end(), [&](const json::value& v) {
        return std::find(values.begin(), values.end(), to_text(v)) != values.end();
    });
    switch (op) {
        case Op::kIn:
            return has_one;
        case Op::kNotIn:
            return !has_one;
        case Op::kExists:
            return !found.empty();
        case Op::kDoesNotExist:
            return found.empty();
        case Op::kHolds:
            break;
    }
    return !found.empty() && found[0].is_bool() && found[0].get_bool();
}

bool Stage::matches(const json::value& object) const {
    return has_all(object, "labels", labels) && has_all(object, "annotations", annotations) &&
           std::all_of(requirements.begin(), requirements.end(),
                       [&](const Requirement& r) { return r.matches(object); });
}

milliseconds Stage::delay(const json::value& object, WallTime now, base::Random& random) const {
    const auto least = wait_of(delay_ms, object, now);
    if (!least) return milliseconds(0);
    const auto most = wait_of(jitter_ms, object, now);
    if (!most) return std::max(*least, milliseconds(0));
    const auto spread = *most - *least;
    if (spread.count() <= 0) return std::max(*most, milliseconds(0));
    const auto more = random.below(static_cast<std::uint64_t>(spread.count()));
    return std::max(*least + milliseconds(more), milliseconds(0));
}

const Stage* pick(const std::vector<const Stage*>& stages, const json::value& object,
                  base::Random& random) {
    std::vector<std::pair<const Stage*, std::optional<std::int64_t>>> fit;
    bool is_weighed = false;
    std::uint64_t sum = 0;
    for (const auto* stage : stages) {
        if (!stage->matches(object)) continue;
        fit.emplace_back(stage, weight_of(*stage, object));
        const auto& weight = fit.back().second;
        is_weighed = is_weighed || weight;
        // So that no sum of them overflows.
        sum += std::clamp<std::int64_t>(weight.value_or(0), 0,
                                        std::numeric_limits<std::int32_t>::max());
    }
    if (is_weighed) std::erase_if(fit, [](const auto& f) { return !f.second; });
    if (fit.empty()) return nullptr;
    if (sum == 0 || fit.size() == 1) return fit[random.below(fit.size())].first;
    std::uint64_t left = random.below(sum);
    for (const auto& [stage, weight] : fit) {
        const auto share = static_cast<std::uint64_t>(
            std::clamp<std::int64_t>(*weight, 0, std::numeric_limits<std::int32_t>::max()));
        if (left < share) return stage;
        left -= share;
    }
    return fit.back().first;
}

}  // namespace tools::stages
