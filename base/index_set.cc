#include "base/index_set.h"

#include <algorithm>
#include <optional>

#include "base/ascii.h"

namespace base {
namespace {

std::optional<std::int64_t> number(std::string_view text) {
    const auto out = parse_number<std::int64_t>(text);
    return out && *out >= 0 ? out : std::nullopt;
}

}  // namespace

Result<IndexSet> IndexSet::parse(std::string_view text, std::int64_t limit) {
    IndexSet out;
    std::int64_t previous = -1;
    const auto take = [&](std::string_view part) -> Result<std::int64_t> {
        const auto index = number(part);
        const std::string quoted = '"' + std::string(part) + '"';
        if (!index)
            return invalid_argument("cannot convert string to integer for index: " + quoted);
        if (*index >= limit) return invalid_argument("too large index: " + quoted);
        if (*index <= previous)
            return invalid_argument("non-increasing order, previous: " + std::to_string(previous) +
                                    ", current: " + std::to_string(*index));
        previous = *index;
        return *index;
    };
    for (std::size_t at = 0; !text.empty() && at <= text.size();) {
        const auto comma = std::min(text.find(',', at), text.size());
        const std::string_view part = text.substr(at, comma - at);
        at = comma + 1;
        const auto dash = part.find('-');
        if (dash != part.npos && part.find('-', dash + 1) != part.npos)
            return invalid_argument("the fragment \"" + std::string(part) +
                                    "\" violates the requirement that an index interval can have "
                                    "at most two parts separated by '-'");
        TRY(const std::int64_t first, take(part.substr(0, dash)));
        std::int64_t last = first;
        if (dash != part.npos) {
            TRY(last, take(part.substr(dash + 1)));
        }
        out.insert(first, last);
    }
    return out;
}

void IndexSet::insert(std::int64_t first, std::int64_t last) {
    auto it = intervals_.upper_bound(first);
    if (it != intervals_.begin() && std::prev(it)->second >= first - 1) it = std::prev(it);
    while (it != intervals_.end() && it->first <= last + 1) {
        first = std::min(first, it->first);
        last = std::max(last, it->second);
        it = intervals_.erase(it);
    }
    intervals_.emplace_hint(it, first, last);
}

void IndexSet::insert(const IndexSet& other) {
    for (const auto& [first, last] : other.intervals_)
        insert(first, last);
}

void IndexSet::cut(std::int64_t limit) {
    intervals_.erase(intervals_.lower_bound(limit), intervals_.end());
    if (!intervals_.empty())
        intervals_.rbegin()->second = std::min(intervals_.rbegin()->second, limit - 1);
}

bool IndexSet::contains(std::int64_t index) const {
    const auto it = intervals_.upper_bound(index);
    return it != intervals_.begin() && std::prev(it)->second >= index;
}

std::int64_t IndexSet::size() const {
    std::int64_t out = 0;
    for (const auto& [first, last] : intervals_)
        out += last - first + 1;
    return out;
}

std::int64_t IndexSet::common(const IndexSet& other) const {
    std::int64_t out = 0;
    auto a = intervals_.begin();
    auto b = other.intervals_.begin();
    while (a != intervals_.end() && b != other.intervals_.end()) {
        out += std::max<std::int64_t>(
            std::min(a->second, b->second) - std::max(a->first, b->first) + 1, 0);
        if (a->second < b->second)
            ++a;
        else
            ++b;
    }
    return out;
}

std::optional<std::int64_t> IndexSet::first_common(const IndexSet& other) const {
    for (const auto& [first, last] : intervals_) {
        if (other.contains(first)) return first;
        const auto it = other.intervals_.upper_bound(first);
        if (it != other.intervals_.end() && it->first <= last) return it->first;
    }
    return std::nullopt;
}

std::int64_t IndexSet::next_missing(std::int64_t from) const {
    const auto it = intervals_.upper_bound(from);
    if (it == intervals_.begin() || std::prev(it)->second < from) return from;
    return std::prev(it)->second + 1;
}

std::string IndexSet::to_string() const {
    std::string out;
    for (const auto& [first, last] : intervals_) {
        if (!out.empty()) out += ',';
        out += std::to_string(first);
        if (last > first) out += (last > first + 1 ? '-' : ',') + std::to_string(last);
    }
    return out;
}

}  // namespace base
