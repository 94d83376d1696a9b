#include "api/schema/cel/pattern.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <optional>
#include <string>

#include "api/schema/cel/deadline.h"
#include "base/shared_cache.h"

namespace api::cel {
namespace {

// The steps and bytes of compiling an atom. A Unicode class has hundreds of ranges.
constexpr std::int64_t kAtomSteps = 4, kAtomBytes = 32, kAtomsPerUnicodeClass = 10;
// At worst, a match tries each atom at each byte. So many of those tries are a step.
constexpr std::int64_t kTriesPerStep = 64;
// Matching can add a state for each byte of input, up to the engine's own limit.
constexpr std::size_t kStateBytes = 256, kMaxStateBytes = 8 << 20;
constexpr std::size_t kCacheBytes = 64 << 20;

// With repetitions expanded. Both saturate far above what compiles.
struct Size {
    std::int64_t atoms = 0;
    std::int64_t unicode_classes = 0;

    void add(const Size& other, std::int64_t times = 1) {
        constexpr std::int64_t kMax = std::int64_t{1} << 30;
        atoms = std::min(atoms + (other.atoms * times), kMax);
        unicode_classes = std::min(unicode_classes + (other.unicode_classes * times), kMax);
    }
    std::int64_t weight() const { return atoms + (kAtomsPerUnicodeClass * unicode_classes); }
};

// Removes an escape sequence from the front of `rest`, which follows its backslash.
Size take_escape(std::string_view* rest) {
    const char letter = rest->empty() ? '\0' : rest->front();
    const bool is_class = letter == 'p' || letter == 'P';
    std::size_t length = is_class ? 2 : 1;
    if (letter == 'Q') length = rest->find("\\E");
    if ((is_class || letter == 'x') && rest->substr(1).starts_with('{'))
        length = std::min(rest->find('}'), rest->size()) + 1;
    length = std::min(length, rest->size());
    rest->remove_prefix(length);
    return {letter == 'Q' ? static_cast<std::int64_t>(length) : 1, is_class ? 1 : 0};
}

// The same for a character class, after its bracket.
Size take_class(std::string_view* rest) {
    const std::size_t before = rest->size();
    bool is_unicode = false;
    if (rest->starts_with('^')) rest->remove_prefix(1);
    if (rest->starts_with(']')) rest->remove_prefix(1);
    while (!rest->empty()) {
        constexpr std::size_t kLongestName = 11;  // [:^xdigit:]
        const auto name_end = rest->starts_with("[:") ? rest->substr(0, kLongestName).find(":]", 2)
                                                      : std::string_view::npos;
        const char c = rest->front();
        rest->remove_prefix(name_end == std::string_view::npos ? 1 : name_end + 2);
        if (c == ']') break;
        if (c == '\\' && take_escape(rest).unicode_classes > 0) is_unicode = true;
    }
    constexpr std::size_t kBytesPerAtom = 16;  // a long class has many ranges
    return {static_cast<std::int64_t>(1 + ((before - rest->size()) / kBytesPerAtom)),
            is_unicode ? 1 : 0};
}

// The largest count of `{n}`, `{n,}` or `{n,m}`, after the brace. 1 for any other text.
std::int64_t repeat_count(std::string_view rest) {
    constexpr std::int64_t kMaxCount = 1000;
    std::int64_t least = 1, most = 1;
    const char* const next = std::from_chars(rest.begin(), rest.end(), least).ptr;
    if (next != rest.end() && *next == ',') std::from_chars(next + 1, rest.end(), most);
    return std::clamp<std::int64_t>(std::max(least, most), 1, kMaxCount);
}

// An estimate from the text alone, which need not be valid.
Size size_of(std::string_view rest) {
    std::vector<Size> groups(1);  // those that are open
    Size last;                    // what a repetition would repeat
    while (!rest.empty()) {
        const char c = rest.front();
        rest.remove_prefix(1);
        if (c == '(') {
            groups.emplace_back();
            continue;
        }
        if (c == '{') {
            const Size more = last;
            last.add(more, repeat_count(rest) - 1);
            groups.back().add(more, repeat_count(rest) - 1);
            continue;
        }
        if (c == ')' && groups.size() > 1) {
            last = groups.back();
            groups.pop_back();
        } else {
            last = c == '\\' ? take_escape(&rest) : c == '[' ? take_class(&rest) : Size{1, 0};
        }
        groups.back().add(last);
    }
    Size out{1, 0};
    for (const Size& group : groups)
        out.add(group);
    return out;
}

struct Compiled {
    base::Result<Pattern> pattern;
    std::int64_t weight;
    std::size_t state_bytes = 0;  // what its matches may have added
};

}  // namespace

base::Result<Pattern> Pattern::compile(std::string_view text, std::size_t input_bytes) {
    // Never destroyed, because other threads may use it while the process exits.
    static const auto* const cache = new base::SharedCache<Compiled>(kCacheBytes);
    std::optional<Compiled> known = cache->find(text);
    const Size size = known ? Size() : size_of(text);
    const std::int64_t weight = known ? known->weight : size.weight();
    if (Deadline* const deadline = Deadline::current();
        deadline != nullptr && !deadline->reserve_cached(std::hash<std::string_view>()(text),
                                                         known.has_value(), kAtomSteps * weight))
        return base::Error(base::Code::kDeadlineExceeded, deadline->reason());
    if (known && (input_bytes == 0 || known->state_bytes == kMaxStateBytes)) return known->pattern;
    if (!known) {
        auto regex = Regex::compile(text);
        constexpr std::int64_t kSmallWeight = 256;
        const bool is_small = weight <= kSmallWeight + std::ssize(text);
        known = regex ? Compiled{Pattern(std::move(*regex), size.atoms, is_small), weight}
                      : Compiled{regex.error(), weight};
    }
    known->state_bytes = std::min(known->state_bytes + (kStateBytes * input_bytes), kMaxStateBytes);
    const std::size_t program_bytes =
        known->pattern ? static_cast<std::size_t>(kAtomBytes * weight) : text.size();
    constexpr std::size_t kFixedBytes = 4 << 10;
    cache->put(std::string(text), *known,
               kFixedBytes + std::min(program_bytes, kCacheBytes / 2) + known->state_bytes);
    return known->pattern;
}

bool Pattern::reserve_match(std::string_view input) const {
    Deadline* const deadline = Deadline::current();
    return deadline == nullptr ||
           deadline->reserve(1 + (std::ssize(input) * atoms_ / kTriesPerStep));
}

bool Pattern::matches(std::string_view input) const {
    return reserve_match(input) && regex_.matches(input);
}

std::string_view Pattern::find(std::string_view input) const {
    return reserve_match(input) ? regex_.find(input) : std::string_view();
}

std::vector<std::string_view> Pattern::find_all(std::string_view input, long limit) const {
    // Each search may read the rest of the input. So it asks for a few matches first, and then for
    // twice as many each time, which takes at most twice as long as it has taken so far.
    constexpr long kFirstBytes = 1 << 20;
    for (long count = 1 + (kFirstBytes / (1 + std::ssize(input)));; count *= 2) {
        if (!reserve_match(input)) return {};
        auto out = regex_.find_all(input, limit < 0 ? count : std::min(count, limit));
        if (std::ssize(out) < count) return out;
    }
}

}  // namespace api::cel
