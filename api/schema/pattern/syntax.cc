#include "api/schema/pattern/syntax.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "base/ascii.h"

namespace api::pattern {
namespace {

constexpr int kMaxRepeat = 1000;
constexpr int kMaxHeight = 1000;
// The ranges that reading a pattern may handle. \pL has 659.
constexpr std::size_t kMaxRanges = 500'000;

base::Error syntax_error(std::string_view what, std::string_view where) {
    return base::invalid_argument(fmt::format("error parsing regexp: {}: `{}`", what, where));
}

bool is_word_character(char32_t c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

struct Flags {
    bool folds_case = false;
    bool is_multiline = false;
    bool dot_has_newline = false;
    bool is_ungreedy = false;
};

// What the limits need to know of a subexpression.
struct Extent {
    int repeats = 1;  // the greatest product of nested counts
    int height = 1;
};

// An open group, or the whole pattern.
struct Group {
    Flags outer_flags;
    bool captures = false;
    Extent inner;  // of the operands before the last
    bool has_sequence = false;
    bool has_alternatives = false;
};

// What a repetition operator would apply to.
struct Operand {
    std::size_t begin = 0;  // in the skeleton
    Extent extent;
    bool is_repetition = false;
};

struct Count {
    int min = 0;
    int max = -1;  // -1: no limit
};

class PatternParser {
  public:
    explicit PatternParser(std::string_view pattern) : whole_(pattern), rest_(pattern) {}

    base::Result<Parsed> run() && {
        groups_.emplace_back();
        std::optional<std::string_view> previous_repeat;
        while (!rest_.empty()) {
            const std::string_view from = rest_;
            const auto count = take_count();
            TRY_VOID(count ? repeat(*count, from, previous_repeat) : read_item());
            previous_repeat = count ? std::optional(from) : std::nullopt;
            if (ranges_ > kMaxRanges) return too_large(whole_);
        }
        if (groups_.size() > 1) return syntax_error("missing closing )", whole_);
        TRY_VOID(check_height(leave_group()));
        return std::move(out_);
    }

  private:
    bool take(std::string_view prefix) {
        const bool is_there = rest_.starts_with(prefix);
        if (is_there) rest_.remove_prefix(prefix.size());
        return is_there;
    }
    // What has been read since the rest was `from`.
    std::string_view since(std::string_view from) const {
        return from.substr(0, from.size() - rest_.size());
    }
    base::Result<char32_t> take_character() {
        const std::string_view from = rest_;
        if (const auto c = take_code_point(&rest_)) return *c;
        return syntax_error("invalid UTF-8", from);
    }
    base::Status check_height(Extent extent) const {
        if (extent.height <= kMaxHeight) return {};
        return syntax_error("expression nests too deeply", whole_);
    }

    // Operands.

    void finish_operand() {
        if (!operand_) return;
        Extent& inner = groups_.back().inner;
        inner.repeats = std::max(inner.repeats, operand_->extent.repeats);
        inner.height = std::max(inner.height, operand_->extent.height);
        operand_.reset();
    }
    void begin_operand() {
        groups_.back().has_sequence = groups_.back().has_sequence || operand_.has_value();
        finish_operand();
    }
    base::Status add(std::string_view text) {
        begin_operand();
        operand_ = Operand{.begin = out_.skeleton.size()};
        out_.skeleton += text;
        return {};
    }
    base::Status add_set(CharSet set) {
        const auto [entry, is_new] = indexes_.try_emplace(std::move(set), out_.sets.size());
        if (is_new) out_.sets.push_back(entry->first);
        out_.places.push_back(entry->second);
        return add({&Parsed::kSet, 1});
    }
    // Applies the flags, and then the negation.
    CharSet resolved(CharSet set, bool is_negated) {
        // Folding visits up to 2,900 characters.
        for (const auto& [first, last] : set)
            ranges_ += 1 + (flags_.folds_case ? std::min<char32_t>(last - first, 3000) / 8 : 0);
        set = flags_.folds_case ? case_folded(std::move(set)) : normalized(std::move(set));
        return is_negated ? complement(std::move(set)) : set;
    }
    base::Status add_literal(char32_t c) { return add_set(resolved({{c, c}}, false)); }

    base::Status read_item() {
        if (rest_[0] == '(') return open_group();
        if (rest_[0] == '[') return read_class();
        if (take(")")) return close_group();
        if (take("^")) return add(flags_.is_multiline ? "(?m:^)" : "\\A");
        if (take("$")) return add(flags_.is_multiline ? "(?m:$)" : "\\z");
        if (take("."))
            return add_set(complement(flags_.dot_has_newline ? CharSet() : CharSet{{'\n', '\n'}}));
        if (take("|")) {
            finish_operand();
            groups_.back().has_alternatives = true;
            out_.skeleton += '|';
            return {};
        }
        for (const std::string_view assertion : {"\\A", "\\b", "\\B", "\\z"})
            if (take(assertion)) return add(assertion);
        if (take("\\Q")) {
            while (!rest_.empty() && !take("\\E")) {
                TRY(const char32_t c, take_character());
                TRY_VOID(add_literal(c));
            }
            return {};
        }
        TRY(auto named, take_escaped_class());
        if (named) return add_set(std::move(*named));
        TRY(const char32_t c, take_literal());
        return add_literal(c);
    }

    // Repetitions.

    // A number that is too large is just above the limit.
    std::optional<int> take_number() {
        const std::string_view digits = rest_.substr(0, rest_.find_first_not_of("0123456789"));
        if (digits.empty() || (digits[0] == '0' && digits.size() > 1)) return std::nullopt;
        rest_.remove_prefix(digits.size());
        int value = kMaxRepeat + 1;
        std::from_chars(digits.begin(), digits.end(), value);
        return value;
    }
    // A brace that begins no count is a literal.
    std::optional<Count> take_count() {
        if (take("*")) return Count{0, -1};
        if (take("+")) return Count{1, -1};
        if (take("?")) return Count{0, 1};
        const std::string_view from = rest_;
        if (const auto min = take("{") ? take_number() : std::nullopt) {
            if (take("}")) return Count{*min, *min};
            if (take(",}")) return Count{*min, -1};
            if (const auto max = take(",") ? take_number() : std::nullopt; max && take("}"))
                return Count{*min, *max};
        }
        rest_ = from;
        return std::nullopt;
    }
    base::Status repeat(Count count, std::string_view from,
                        std::optional<std::string_view> previous) {
        const int most = count.max < 0 ? count.min : count.max;
        if (most > kMaxRepeat || count.min > most)
            return syntax_error("invalid repeat count", since(from));
        const bool is_lazy = take("?") != flags_.is_ungreedy;
        if (previous) return syntax_error("invalid nested repetition operator", since(*previous));
        if (!operand_) return syntax_error("missing argument to repetition operator", since(from));
        Extent& extent = operand_->extent;
        extent = {count.max == 0 ? 1 : extent.repeats * std::max(most, 1), extent.height + 1};
        if (extent.repeats > kMaxRepeat) return syntax_error("invalid repeat count", since(from));
        std::string& skeleton = out_.skeleton;
        if (count.max == 0) {
            const auto dropped = std::ranges::count(skeleton.substr(operand_->begin), Parsed::kSet);
            out_.places.resize(out_.places.size() - static_cast<std::size_t>(dropped));
            skeleton.replace(operand_->begin, std::string::npos, "(?:)");
        } else {
            // Flags may stand between two operators.
            if (std::exchange(operand_->is_repetition, true))
                skeleton.insert(operand_->begin, "(?:").push_back(')');
            skeleton += count.max < 0 ? fmt::format("{{{},}}", count.min)
                                      : fmt::format("{{{},{}}}", count.min, count.max);
            if (is_lazy) skeleton += '?';
        }
        return check_height(extent);
    }

    // Groups.

    base::Status enter_group(bool captures) {
        begin_operand();
        groups_.push_back({.outer_flags = flags_, .captures = captures});
        group_begins_.push_back(out_.skeleton.size());
        out_.skeleton += "(?:";
        return {};
    }
    Extent leave_group() {
        finish_operand();
        const Group group = groups_.back();
        groups_.pop_back();
        flags_ = group.outer_flags;
        // Go merges a sequence or an alternation into the one around it, unless a capture parts
        // them.
        const int levels = (group.has_sequence ? 1 : 0) + (group.has_alternatives ? 1 : 0) + 1;
        return {group.inner.repeats, group.inner.height + (group.captures ? levels : 0)};
    }
    base::Status close_group() {
        if (groups_.size() == 1) return syntax_error("unexpected )", whole_);
        const Extent extent = leave_group();
        operand_ = Operand{.begin = group_begins_.back(), .extent = extent};
        group_begins_.pop_back();
        out_.skeleton += ')';
        return check_height(extent);
    }
    base::Status open_group() {
        const std::string_view from = rest_;
        if ((rest_.size() > 4 && take("(?P<")) || (rest_.size() > 3 && take("(?<"))) {
            const std::string_view name = rest_.substr(0, rest_.find('>'));
            rest_.remove_prefix(name.size());
            if (!take(">") || name.empty() || !std::ranges::all_of(name, is_word_character))
                return syntax_error("invalid named capture", since(from));
            return enter_group(true);
        }
        if (take("(?")) return read_flags(from);
        rest_.remove_prefix(1);
        return enter_group(true);
    }
    base::Status read_flags(std::string_view from) {
        Flags flags = flags_;
        bool value = true;
        for (char32_t last = '?'; !rest_.empty();) {
            TRY(const char32_t c, take_character());
            if ((c == ':' || c == ')') && last != '-') {
                if (c == ':') TRY_VOID(enter_group(false));
                flags_ = flags;
                return {};
            }
            bool* flag = c == 'i'   ? &flags.folds_case
                         : c == 'm' ? &flags.is_multiline
                         : c == 's' ? &flags.dot_has_newline
                         : c == 'U' ? &flags.is_ungreedy
                                    : nullptr;
            if (flag != nullptr)
                *flag = value;
            else if (c != '-' || !std::exchange(value, false))
                break;
            last = c;
        }
        return syntax_error("invalid or unsupported Perl syntax", since(from));
    }

    // Characters and classes.

    // Reads what follows \x. Nullopt if it is malformed.
    std::optional<char32_t> take_hexadecimal() {
        const bool has_braces = take("{");
        char32_t value = 0;
        for (int digits = 0; has_braces || digits < 2; ++digits) {
            if (has_braces && take("}")) return digits > 0 ? std::optional(value) : std::nullopt;
            if (rest_.empty()) return std::nullopt;
            const auto digit = std::string_view("0123456789abcdef").find(base::to_lower(rest_[0]));
            take_code_point(&rest_);
            if (digit == std::string_view::npos) {
                if (!has_braces && digits == 0 && !rest_.empty()) take_code_point(&rest_);
                return std::nullopt;
            }
            value = value * 16 + static_cast<char32_t>(digit);
            if (value > kMaxCodePoint) return std::nullopt;
        }
        return value;
    }
    base::Result<char32_t> take_literal() {
        const std::string_view from = rest_;
        if (!take("\\")) return take_character();
        if (rest_.empty()) return syntax_error("trailing backslash at end of expression", "");
        TRY(char32_t c, take_character());
        if (c == '_' || (c < 0x80 && !is_word_character(c))) return c;
        const auto is_octal_next = [this] {
            return !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '7';
        };
        // A single other digit would be a backreference.
        if (c == '0' || (c >= '1' && c <= '7' && is_octal_next())) {
            c -= '0';
            for (int i = 0; i < 2 && is_octal_next(); ++i, rest_.remove_prefix(1))
                c = c * 8 + static_cast<char32_t>(rest_[0] - '0');
            return c;
        }
        if (const auto value = c == 'x' ? take_hexadecimal() : std::nullopt) return *value;
        if (const auto at = std::u32string_view(U"afnrtv").find(c); at != std::u32string_view::npos)
            return std::u32string_view(U"\a\f\n\r\t\v")[at];
        return syntax_error("invalid escape sequence", since(from));
    }
    // Reads \d, \pL and their like, if one is next.
    base::Result<std::optional<CharSet>> take_escaped_class() {
        if (rest_.size() < 2 || rest_[0] != '\\') return std::optional<CharSet>();
        const std::string_view from = rest_;
        const char letter = base::to_lower(rest_[1]);
        bool is_negated = letter != rest_[1];
        auto set = perl_class(letter);
        if (!set && letter != 'p') return set;
        rest_.remove_prefix(2);
        if (!set) {
            const bool has_braces = take("{");
            std::string_view name = rest_.substr(0, rest_.find('}'));
            if (has_braces) {
                rest_.remove_prefix(name.size());
            } else if (!rest_.empty()) {
                TRY_VOID(take_character());
                name = since(from).substr(2);
            }
            if (name.starts_with('^')) {
                is_negated = !is_negated;
                name.remove_prefix(1);
            }
            if (!has_braces || take("}")) set = unicode_class(name);
            if (!set) return syntax_error("invalid character class range", since(from));
        }
        return std::optional(resolved(std::move(*set), is_negated));
    }
    // Reads one member of the class that began at `class_from`.
    base::Result<CharSet> take_member(std::string_view class_from) {
        if (rest_.empty()) return syntax_error("missing closing ]", class_from);
        const std::string_view from = rest_;
        if (rest_.starts_with("[:") && rest_.size() >= last_posix_end_ + 2) {
            rest_.remove_prefix(2);
            const bool is_negated = take("^");
            const std::string_view name = rest_.substr(0, rest_.find(":]"));
            rest_.remove_prefix(name.size() + 2);
            if (auto set = posix_class(name)) return resolved(std::move(*set), is_negated);
            return syntax_error("invalid character class range", since(from));
        }
        TRY(auto named, take_escaped_class());
        if (named) return std::move(*named);
        TRY(const char32_t first, take_literal());
        if (rest_.size() < 2 || rest_[1] == ']' || !take("-"))
            return resolved({{first, first}}, false);
        TRY(const char32_t last, take_literal());
        if (last < first) return syntax_error("invalid character class range", since(from));
        return resolved({{first, last}}, false);
    }
    base::Status read_class() {
        const std::string_view from = rest_;
        rest_.remove_prefix(1);
        const bool is_negated = take("^");
        CharSet set;
        do {
            TRY(const CharSet member, take_member(from));
            set.insert(set.end(), member.begin(), member.end());
            if (ranges_ > kMaxRanges) return too_large(whole_);
        } while (!take("]"));
        return add_set(is_negated ? complement(std::move(set)) : normalized(std::move(set)));
    }

    std::string_view whole_;
    std::string_view rest_;
    // The distance of the last ":]" from the end. Without one, it is more than the whole.
    std::size_t last_posix_end_ = whole_.size() - whole_.rfind(":]");
    Flags flags_;
    std::vector<Group> groups_;
    std::vector<std::size_t> group_begins_;
    std::optional<Operand> operand_;
    std::map<CharSet, std::size_t> indexes_;
    std::size_t ranges_ = 0;
    Parsed out_;
};

}  // namespace

base::Result<Parsed> parse(std::string_view pattern) {
    return PatternParser(pattern).run();
}

base::Error too_large(std::string_view pattern) {
    return syntax_error("expression too large", pattern);
}

}  // namespace api::pattern
