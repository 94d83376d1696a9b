#include "api/schema/cel/lexer.h"

#include <algorithm>
#include <cctype>

#include "api/codec/reader.h"
#include "base/ascii.h"

namespace api::cel {
namespace {

bool is_letter(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

class Lexer {
  public:
    Lexer(std::string_view text, Issues* issues) : text_(text), issues_(*issues) {}

    std::vector<Token> run() {
        while (skip_blanks(), at_ < text_.size()) {
            const std::size_t begin = at_;
            Token token;
            if (!take(&token)) {
                if (issues_.empty())
                    issues_.push_back({begin, "Syntax error: token recognition error at: '" +
                                                  std::string(text_.substr(begin, 1)) + "'"});
                break;
            }
            token.position = begin;
            out_.push_back(std::move(token));
        }
        out_.push_back({Token::Kind::kEnd, text_.size(), "<EOF>"});
        return std::move(out_);
    }

  private:
    using Kind = Token::Kind;

    char peek(std::size_t ahead = 0) const {
        return at_ + ahead < text_.size() ? text_[at_ + ahead] : '\0';
    }
    void skip_blanks() {
        while (at_ < text_.size()) {
            if (text_.substr(at_).starts_with("//"))
                at_ = std::min(text_.find('\n', at_), text_.size());
            else if (std::string_view(" \t\r\n\f").find(text_[at_]) != std::string_view::npos)
                ++at_;
            else
                return;
        }
    }

    bool take(Token* out) {
        const char c = peek();
        if (base::is_digit(c) || (c == '.' && base::is_digit(peek(1)))) return number(out);
        if (const std::size_t prefix = string_prefix(); prefix != std::string_view::npos)
            return string(out, prefix);
        if (is_letter(c)) {
            out->kind = Kind::kName;
            while (is_letter(peek()) || base::is_digit(peek()))
                out->text += text_[at_++];
            return true;
        }
        if (c == '`') return quoted_name(out);
        return symbol(out);
    }

    bool symbol(Token* out) {
        constexpr std::string_view kSymbols[] = {"==", "!=", "<=", ">=", "&&", "||", "<", ">",
                                                 "[",  "]",  "{",  "}",  "(",  ")",  ".", ",",
                                                 "-",  "!",  "?",  ":",  "+",  "*",  "/", "%"};
        for (const auto s : kSymbols) {
            if (!text_.substr(at_).starts_with(s)) continue;
            *out = {Kind::kSymbol, 0, std::string(s)};
            at_ += s.size();
            return true;
        }
        return false;
    }

    bool quoted_name(Token* out) {
        const auto end = text_.find('`', at_ + 1);
        if (end == std::string_view::npos || end == at_ + 1) return false;
        *out = {Kind::kQuotedName, 0, std::string(text_.substr(at_ + 1, end - at_ - 1))};
        at_ = end + 1;
        return true;
    }

    bool number(Token* out) {
        out->kind = Kind::kInt;
        const std::size_t begin = at_;
        if (peek() == '0' && peek(1) == 'x') {
            at_ += 2;
            while (base::hex_value(peek()) >= 0)
                ++at_;
        } else {
            digits();
            if (peek() == '.' && base::is_digit(peek(1))) {
                out->kind = Kind::kDouble;
                ++at_;
                digits();
            }
            const std::size_t sign = peek(1) == '+' || peek(1) == '-' ? 1 : 0;
            if ((peek() == 'e' || peek() == 'E') && base::is_digit(peek(1 + sign))) {
                out->kind = Kind::kDouble;
                at_ += 1 + sign;
                digits();
            }
        }
        out->text = text_.substr(begin, at_ - begin);
        if (out->kind == Kind::kInt && (peek() == 'u' || peek() == 'U')) {
            out->kind = Kind::kUint;
            ++at_;
        }
        return true;
    }
    void digits() {
        while (base::is_digit(peek()))
            ++at_;
    }

    // How many of r and b are before a quote; npos when there is no string here.
    std::size_t string_prefix() const {
        for (std::size_t i = 0; i <= 2; ++i) {
            const char c = peek(i);
            if (c == '"' || c == '\'') return i;
            if (c != 'r' && c != 'R' && c != 'b' && c != 'B') break;
        }
        return std::string_view::npos;
    }

    bool string(Token* out, std::size_t prefix) {
        bool raw = false;
        out->kind = Kind::kString;
        for (; prefix > 0; --prefix, ++at_) {
            if ((peek() | 0x20) == 'r')
                raw = true;
            else
                out->kind = Kind::kBytes;
        }
        std::string quote(1, peek());
        if (peek(1) == quote[0] && peek(2) == quote[0]) quote.append(2, quote[0]);
        at_ += quote.size();
        while (!text_.substr(at_).starts_with(quote)) {
            const bool line_end = peek() == '\n' || peek() == '\r';
            if (at_ >= text_.size() || (line_end && quote.size() == 1)) return false;
            if (raw || peek() != '\\')
                out->text += text_[at_++];
            else if (!escape(out))
                return false;
        }
        at_ += quote.size();
        return true;
    }

    bool escape(Token* out) {
        constexpr std::string_view kEscapes = "abfnrtv\"'\\?`", kMeanings = "\a\b\f\n\r\t\v\"'\\?`";
        const char c = peek(1);
        at_ += 2;
        if (const auto i = kEscapes.find(c); c != '\0' && i != std::string_view::npos) {
            out->text += kMeanings[i];
            return true;
        }
        const bool bytes = out->kind == Kind::kBytes;
        if (c == 'x' || c == 'X') return code(out, 2, 16, bytes);
        if (!bytes && c == 'u') return code(out, 4, 16, false);
        if (!bytes && c == 'U') return code(out, 8, 16, false);
        if (c < '0' || c > '3') return false;
        --at_;
        return code(out, 3, 8, bytes);
    }

    // A character by its number, or one byte.
    bool code(Token* out, int length, int base, bool byte) {
        std::uint32_t value = 0;
        for (int i = 0; i < length; ++i) {
            const int digit = base::hex_value(peek());
            if (digit < 0 || digit >= base) return false;
            value = value * static_cast<std::uint32_t>(base) + static_cast<std::uint32_t>(digit);
            ++at_;
        }
        if (byte)
            out->text += static_cast<char>(value);
        else if (value > 0x10FFFF || (value >= 0xD800 && value < 0xE000))
            return false;
        else
            codec::append_utf8(&out->text, value);
        return true;
    }

    std::string_view text_;
    Issues& issues_;
    std::size_t at_ = 0;
    std::vector<Token> out_;
};

}  // namespace

std::vector<Token> tokenize(std::string_view text, Issues* issues) {
    return Lexer(text, issues).run();
}

}  // namespace api::cel
