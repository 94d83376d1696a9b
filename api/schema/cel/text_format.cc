// Values as text: string.format() of cel-go's strings library.

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>
#include <cmath>

#include "api/schema/cel/convert.h"
#include "base/bytes.h"

namespace api::cel {

std::string display(const Value& v) {
    if (v.is_null()) return "null";
    if (const auto* b = v.as<bool>()) return *b ? "true" : "false";
    if (const auto* i = v.as<std::int64_t>()) return std::to_string(*i);
    if (const auto* u = v.as<std::uint64_t>()) return std::to_string(*u);
    if (const auto* d = v.as<double>()) return format_double(*d);
    if (v.as<Value::Text>() != nullptr) return std::string(v.text());
    if (const auto* bytes = v.as<Value::Bytes>()) return *bytes->bytes;
    if (const auto* t = v.as<Timestamp>()) return format_time(*t);
    if (const auto* d = v.as<Duration>()) return format_duration(*d);
    if (const auto* t = v.as<TypePtr>()) return (*t)->text();
    if (v.is_error()) return v.error_message();
    std::string out;
    if (const List* list = v.list()) {
        for (std::size_t i = 0; i < list->size(); ++i)
            out += (i == 0 ? "" : ", ") + display(list->at(i));
        return "[" + out + "]";
    }
    if (const Map* map = v.map()) {
        for (std::size_t i = 0; i < map->size(); ++i) {
            const Value key = map->key(i);
            const auto value = map->find(key);
            out += (i == 0 ? "" : ", ") + display(key) + ": " + (value ? display(*value) : "");
        }
        return "{" + out + "}";
    }
    return v.type()->text();
}

namespace {

std::string hex(std::string_view bytes, bool upper) {
    const std::string lower = base::hex_encode(bytes);
    return upper ? boost::to_upper_copy(lower) : lower;
}

Value refuse(char clause, const Value& v) {
    return Value::error(
        fmt::format("error during formatting: %{} cannot be used with a value of type {}", clause,
                    v.type()->text()));
}

template <class T>
std::string in_base(T v, char clause) {
    switch (clause) {
        case 'b':
            return fmt::format("{:b}", v);
        case 'o':
            return fmt::format("{:o}", v);
        case 'x':
            return fmt::format("{:x}", v);
        case 'X':
            return fmt::format("{:X}", v);
        default:
            return std::to_string(v);
    }
}

// As Kubernetes' version of the library does it: 3.140000×10⁰⁰.
std::string scientific(double d, int digits) {
    constexpr std::string_view kRaised[] = {"⁰", "¹", "²", "³", "⁴", "⁵", "⁶", "⁷", "⁸", "⁹"};
    const std::string plain = fmt::format("{:.{}e}", d, digits);
    const auto e = plain.find('e');
    std::string out = plain.substr(0, e) + "×10";
    for (const char c : plain.substr(e + 1))
        if (c != '+') out += c == '-' ? "⁻" : kRaised[c - '0'];
    return out;
}

// Inside a list or a map, %s writes a value as a literal.
std::string as_literal(const Value& v) {
    if (v.as<Value::Text>() != nullptr) return fmt::format("{:?}", v.text());
    if (v.as<Value::Bytes>() != nullptr) return fmt::format("b{:?}", display(v));
    if (v.as<Timestamp>() != nullptr) return fmt::format("timestamp({:?})", display(v));
    if (v.as<Duration>() != nullptr) return fmt::format("duration({:?})", display(v));
    if (const auto* d = v.as<double>())
        return std::isfinite(*d) ? fmt::format("{:.6f}", *d) : fmt::format("{:?}", display(v));
    std::vector<std::string> parts;
    if (const List* list = v.list()) {
        for (std::size_t i = 0; i < list->size(); ++i)
            parts.push_back(as_literal(list->at(i)));
        return fmt::format("[{}]", fmt::join(parts, ", "));
    }
    const Map* map = v.map();
    if (map == nullptr) return display(v);
    for (std::size_t i = 0; i < map->size(); ++i) {
        const Value key = map->key(i);
        parts.push_back(as_literal(key) + ":" + as_literal(map->find(key).value_or(Value())));
    }
    std::ranges::sort(parts);
    return fmt::format("{{{}}}", fmt::join(parts, ", "));
}

// With thousands separators: 1,234.50.
std::string fixed_point(double d, int digits) {
    std::string out = fmt::format("{:.{}f}", d, digits);
    const std::size_t sign = out.starts_with('-') ? 1 : 0;
    for (auto at = std::min(out.find('.'), out.size()); at > sign + 3; at -= 3)
        out.insert(at - 3, ",");
    return out;
}

// One value as its clause says; `precision` is -1 where none is given.
Value format_one(char clause, int precision, const Value& v) {
    if (clause == 's')
        return v.list() != nullptr || v.map() != nullptr ? as_literal(v) : display(v);
    if (const auto* i = v.as<std::int64_t>(); i != nullptr && clause != 'f' && clause != 'e')
        return in_base(*i, clause);
    if (const auto* u = v.as<std::uint64_t>(); u != nullptr && clause != 'f' && clause != 'e')
        return in_base(*u, clause);
    if (const auto* b = v.as<bool>(); b != nullptr && clause == 'b') return *b ? "1" : "0";
    const bool is_hex = clause == 'x' || clause == 'X';
    if (is_hex && v.as<Value::Text>() != nullptr) return hex(v.text(), clause == 'X');
    if (const auto* bytes = v.as<Value::Bytes>(); is_hex && bytes != nullptr)
        return hex(*bytes->bytes, clause == 'X');
    if (clause != 'f' && clause != 'e') return refuse(clause, v);
    double d = 0;
    if (const auto* f = v.as<double>())
        d = *f;
    else if (const auto* i = v.as<std::int64_t>())
        d = static_cast<double>(*i);
    else if (const auto* u = v.as<std::uint64_t>())
        d = static_cast<double>(*u);
    else
        return refuse(clause, v);
    if (!std::isfinite(d)) return format_double(d);
    const int digits = precision < 0 ? 6 : precision;
    return clause == 'f' ? fixed_point(d, digits) : scientific(d, digits);
}

}  // namespace

Value format(std::string_view form, const List& args) {
    constexpr int kMostDigits = 100;
    std::string out;
    std::size_t next = 0;
    for (std::size_t i = 0; i < form.size(); ++i) {
        if (form[i] != '%') {
            out += form[i];
            continue;
        }
        if (++i < form.size() && form[i] == '%') {
            out += '%';
            continue;
        }
        int precision = -1;
        if (i < form.size() && form[i] == '.')
            for (precision = 0, ++i; i < form.size() && form[i] >= '0' && form[i] <= '9'; ++i)
                precision = std::min(precision * 10 + (form[i] - '0'), kMostDigits);
        if (i >= form.size() ||
            std::string_view("sdfebxXo").find(form[i]) == std::string_view::npos)
            return Value::error(
                "could not parse formatting clause: unrecognized formatting clause");
        if (next >= args.size())
            return Value::error("index " + std::to_string(next) + " out of range");
        const Value text = format_one(form[i], precision, args.at(next++));
        if (text.is_error()) return text;
        out += text.text();
    }
    return out;
}

}  // namespace api::cel
