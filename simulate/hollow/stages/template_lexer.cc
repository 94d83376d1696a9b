#include "simulate/hollow/stages/template_lexer.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "api/codec/json.h"
#include "base/ascii.h"

namespace tools::stages {
namespace {

constexpr std::string_view kBlank = " \t\r\n";

bool is_letter(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

class Lexer {
  public:
    explicit Lexer(std::string_view text) : text_(text) {}

    base::Result<std::vector<Token>> all() {
        while (at_ < text_.size()) {
            const auto open = text_.find("{{", at_);
            std::string_view plain = text_.substr(at_, open == text_.npos ? open : open - at_);
            if (trims_)
                plain.remove_prefix(std::min(plain.find_first_not_of(kBlank), plain.size()));
            trims_ = false;
            at_ = open == text_.npos ? text_.size() : open + 2;
            const bool cuts = open != text_.npos && text_.substr(at_).starts_with("- ");
            if (cuts) {
                plain = plain.substr(0, plain.find_last_not_of(kBlank) + 1);
                ++at_;
            }
            if (!plain.empty()) add(Token::Kind::kText, std::string(plain));
            if (open != text_.npos) TRY_VOID(action());
        }
        return std::move(tokens_);
    }

  private:
    void add(Token::Kind kind, std::string text) {
        Token token;
        token.kind = kind;
        token.text = std::move(text);
        token.is_apart = is_apart_;
        token.line =
            1 + static_cast<int>(std::count(
                    text_.begin(), text_.begin() + static_cast<std::ptrdiff_t>(at_), '\n'));
        tokens_.push_back(std::move(token));
        is_apart_ = false;
    }
    base::Error fault(const std::string& what) {
        add(Token::Kind::kText, "");
        return base::invalid_argument(
            fmt::format("template, line {}: {}", tokens_.back().line, what));
    }

    base::Status action() {
        const auto start = text_.find_first_not_of(kBlank, at_);
        if (start != text_.npos && text_.substr(start).starts_with("/*")) return comment(start);
        add(Token::Kind::kOpen, "{{");
        while (at_ < text_.size()) {
            const std::string_view rest = text_.substr(at_);
            if (rest.starts_with("}}") || (is_apart_ && rest.starts_with("-}}"))) {
                trims_ = rest[0] == '-';
                at_ += trims_ ? 3 : 2;
                add(Token::Kind::kClose, "}}");
                return {};
            }
            if (kBlank.find(rest[0]) != kBlank.npos) {
                is_apart_ = true;
                ++at_;
                continue;
            }
            TRY_VOID(word(rest));
        }
        return fault("unclosed action");
    }

    base::Status comment(std::size_t start) {
        const auto end = text_.find("*/", start);
        const auto close = end == text_.npos ? end : text_.find("}}", end);
        if (close == text_.npos) return fault("unclosed comment");
        trims_ = text_[close - 1] == '-';
        at_ = close + 2;
        return {};
    }

    std::string name() {
        const std::size_t begin = at_;
        while (at_ < text_.size() && (is_letter(text_[at_]) || base::is_digit(text_[at_])))
            ++at_;
        return std::string(text_.substr(begin, at_ - begin));
    }

    base::Status word(std::string_view rest) {
        const char c = rest[0];
        if (c == '.' || c == '$') {
            const auto kind = c == '.' ? Token::Kind::kField : Token::Kind::kVariable;
            ++at_;
            const std::string called = name();
            add(kind, c == '.' ? called : "$" + called);
            return {};
        }
        if (is_letter(c)) {
            const std::string called = name();
            if (called != "true" && called != "false" && called != "nil") {
                add(Token::Kind::kWord, called);
                return {};
            }
            add(Token::Kind::kValue, called);
            if (called != "nil") tokens_.back().value = called == "true";
            return {};
        }
        if (c == '"' || c == '`') return quoted(c);
        if (base::is_digit(c) || (c == '-' && rest.size() > 1 && base::is_digit(rest[1])))
            return number(rest);
        const std::string_view sign = rest.substr(0, rest.starts_with(":=") ? 2 : 1);
        if (sign.size() == 1 && std::string_view("()|,=").find(c) == std::string_view::npos)
            return fault(fmt::format("unexpected \"{}\" in an action", c));
        at_ += sign.size();
        add(Token::Kind::kSign, std::string(sign));
        return {};
    }

    base::Status quoted(char mark) {
        std::size_t end = at_ + 1;
        while (end < text_.size() && text_[end] != mark)
            end += mark == '"' && text_[end] == '\\' ? 2 : 1;
        if (end >= text_.size()) return fault("unterminated quoted string");
        const std::string_view whole = text_.substr(at_, end + 1 - at_);
        boost::json::value value = boost::json::string(whole.substr(1, whole.size() - 2));
        if (mark == '"') {
            // Go's escapes that JSON lacks are not in use.
            auto read = api::parse_json(whole);
            if (!read) return fault(std::string(whole) + " is not a valid string");
            value = std::move(*read);
        }
        at_ = end + 1;
        add(Token::Kind::kValue, std::string(whole));
        tokens_.back().value = std::move(value);
        return {};
    }

    base::Status number(std::string_view rest) {
        const std::string_view digits = rest.substr(0, rest.find_first_not_of("-+.eE0123456789"));
        auto read = api::parse_json(digits);
        if (!read) return fault("bad number " + std::string(digits));
        at_ += digits.size();
        add(Token::Kind::kValue, std::string(digits));
        tokens_.back().value = std::move(*read);
        return {};
    }

    std::string_view text_;
    std::size_t at_ = 0;
    bool is_apart_ = false;
    bool trims_ = false;
    std::vector<Token> tokens_;
};

}  // namespace

base::Result<std::vector<Token>> tokenize(std::string_view text) {
    return Lexer(text).all();
}

}  // namespace tools::stages
