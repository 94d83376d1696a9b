#include "api/kinds/place.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/field_errors.h"
#include "base/check.h"

namespace kinds {

using api::FieldError;

Place::Place(std::string_view path, FieldErrors* errors) : errors_(errors) {
    if (!path.empty()) steps_[depth_++] = {path, -1, false};
}

Place Place::with(Step step) const {
    CHECK(depth_ < kDeepest);
    Place out = *this;
    out.steps_[out.depth_++] = step;
    return out;
}

std::string Place::path() const {
    std::string out;
    for (std::size_t i = 0; i < depth_; ++i) {
        const Step& step = steps_[i];
        if (step.element >= 0) {
            out += fmt::format("[{}]", step.element);
        } else if (step.is_key) {
            out += fmt::format("[{}]", step.name);
        } else {
            if (!out.empty()) out += '.';
            out += step.name;
        }
    }
    return out;
}

void Place::required(std::string detail) const {
    if (api::has_room(errors_)) add(FieldError::required(path(), std::move(detail)));
}
void Place::invalid(std::string_view value, std::string detail) const {
    if (api::has_room(errors_)) add(FieldError::invalid(path(), value, std::move(detail)));
}
void Place::invalid_number(std::int64_t value, std::string detail) const {
    if (api::has_room(errors_)) add(FieldError::invalid(path(), value, std::move(detail)));
}
void Place::invalid_json(std::string json, std::string detail) const {
    if (api::has_room(errors_))
        add(FieldError::invalid_raw(path(), std::move(json), std::move(detail)));
}
void Place::not_supported(std::string_view value, Words allowed) const {
    if (api::has_room(errors_))
        add(FieldError::not_supported(path(), value, {allowed.begin(), allowed.end()}));
}
void Place::forbidden(std::string detail) const {
    if (api::has_room(errors_)) add(FieldError::forbidden(path(), std::move(detail)));
}
void Place::duplicate(std::string_view value) const {
    if (api::has_room(errors_)) add(FieldError::duplicate(path(), value));
}
void Place::duplicate_json(std::string json) const {
    if (api::has_room(errors_)) add({FieldError::Type::kDuplicate, path(), std::move(json), ""});
}
void Place::not_found(std::string_view value, std::string detail) const {
    auto error = FieldError::not_found(path(), value);
    error.detail = std::move(detail);
    if (api::has_room(errors_)) add(std::move(error));
}
void Place::too_long(std::size_t most_bytes) const {
    if (api::has_room(errors_)) add(FieldError::too_long(path(), most_bytes));
}
void Place::too_many(std::size_t have, std::size_t most) const {
    if (api::has_room(errors_)) add(FieldError::too_many(path(), have, most));
}
void Place::internal(std::string detail) const {
    if (api::has_room(errors_)) add(FieldError::internal(path(), std::move(detail)));
}
void Place::note(FieldError::Type type, std::string json, std::string detail) const {
    if (api::has_room(errors_)) add({type, path(), std::move(json), std::move(detail)});
}

bool Place::obeys(std::string_view text, Rule bad, std::string_view prefix) const {
    const std::string all = bad(text);
    constexpr std::string_view kBetween = "; ";
    for (std::string_view left = all; !left.empty();) {
        const auto end = std::min(left.find(kBetween), left.size());
        invalid(text, std::string(prefix).append(left.substr(0, end)));
        left.remove_prefix(std::min(end + kBetween.size(), left.size()));
    }
    return all.empty();
}

bool Place::needs(std::string_view text, Rule bad) const {
    if (!text.empty()) return bad == nullptr || obeys(text, bad);
    required();
    return false;
}

bool Place::is_one_of(std::string_view text, Words allowed) const {
    if (std::find(allowed.begin(), allowed.end(), text) != allowed.end()) return true;
    not_supported(text, allowed);
    return false;
}

bool Place::needs_one_of(std::string_view text, Words allowed) const {
    if (!text.empty()) return is_one_of(text, allowed);
    required();
    return false;
}

bool Place::is_within(std::int64_t value, std::int64_t least, std::int64_t most) const {
    if (value >= least && value <= most) return true;
    invalid_number(value, fmt::format("must be between {} and {}, inclusive", least, most));
    return false;
}

bool Place::is_not_negative(std::int64_t value) const {
    if (value >= 0) return true;
    invalid_number(value, "must be greater than or equal to 0");
    return false;
}

bool Place::is_positive(std::int64_t value) const {
    if (value > 0) return true;
    invalid_number(value, "must be greater than zero");
    return false;
}

}  // namespace kinds
