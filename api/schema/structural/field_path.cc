#include "api/schema/structural/field_path.h"

#include <fmt/format.h>

namespace api::structural {
namespace {

class Finder {
  public:
    Finder(std::string_view path, const Node& schema) : rest_(path), at_{"", &schema} {}

    base::Result<FieldPath> run(bool brackets) {
        while (!rest_.empty()) {
            const char c = rest_.front();
            if (c != '.' && c != '[')
                return base::invalid_argument(fmt::format("expected [ or . but got: {}", token()));
            rest_.remove_prefix(1);
            if (c == '[' && !brackets)
                return base::invalid_argument("array notation is not allowed");
            if (rest_.empty()) return base::invalid_argument("unexpected end of JSON path");
            if (c == '.') {
                TRY_VOID(enter(token()));
            } else {
                TRY(const std::string name, quoted());
                TRY_VOID(enter(name));
            }
        }
        return at_;
    }

  private:
    // Up to the next '.', '[' or ']', or one of these.
    std::string_view token() {
        const std::string_view out =
            rest_.substr(0, std::max<std::size_t>(1, rest_.find_first_of(".[]")));
        rest_.remove_prefix(out.size());
        return out;
    }

    // 'name'] with Go's escapes.
    base::Result<std::string> quoted() {
        constexpr std::string_view kEscapes = "abfnrtv'\\", kMeanings = "\a\b\f\n\r\t\v'\\";
        std::string out;
        if (rest_.front() != '\'')
            return base::invalid_argument(
                fmt::format("expected single quoted string but got {}", token()));
        std::size_t i = 1;
        for (; i < rest_.size() && rest_[i] != '\''; ++i) {
            if (rest_[i] != '\\') {
                out += rest_[i];
                continue;
            }
            const auto meaning =
                ++i < rest_.size() ? kEscapes.find(rest_[i]) : std::string_view::npos;
            if (meaning == std::string_view::npos)
                return base::invalid_argument("invalid string literal: invalid escape char " +
                                              std::string(rest_.substr(i - 1, 2)));
            out += kMeanings[meaning];
        }
        rest_.remove_prefix(std::min(i + 1, rest_.size()));
        if (rest_.empty()) return base::invalid_argument("unexpected end of JSON path");
        if (rest_.front() != ']')
            return base::invalid_argument(fmt::format("expected ] but got {}", token()));
        rest_.remove_prefix(1);
        return out;
    }

    base::Status enter(std::string_view name) {
        const auto fault = base::invalid_argument("does not refer to a valid field");
        if (at_.node == nullptr) return fault;
        const Node& node = *at_.node;
        if (node.properties.empty()) {
            if (!node.has_additional) return fault;
            at_.text += fmt::format("[{}]", name);
            at_.node = node.additional.get();
            return {};
        }
        const auto it = node.properties.find(name);
        if (it == node.properties.end()) return fault;
        at_.text += (at_.text.empty() ? "" : ".") + std::string(name);
        at_.node = it->second.get();
        return {};
    }

    std::string_view rest_;
    FieldPath at_;
};

}  // namespace

base::Result<FieldPath> find_field(std::string_view path, const Node& schema, bool brackets) {
    return Finder(path, schema).run(brackets);
}

}  // namespace api::structural
