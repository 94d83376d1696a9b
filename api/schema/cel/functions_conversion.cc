// Conversions between types, and sizes.

#include <boost/json/array.hpp>
#include <charconv>
#include <cmath>

#include "api/codec/reader.h"
#include "base/utf8.h"
#include "api/schema/cel/convert.h"
#include "api/schema/cel/functions.h"
#include "api/codec/underscores.h"

namespace api::cel {
namespace {

using Int = std::int64_t;
using Uint = std::uint64_t;

template <class T>
const T& get(Arguments args) {
    return *args[0].as<T>();
}

Value same(Arguments args) {
    return args[0];
}

Value bad_text(std::string_view text, std::string_view type) {
    return Value::error("type conversion error from 'string' to '" + std::string(type) + "': \"" +
                        std::string(text.substr(0, 100)) + "\"");
}

template <class T>
Value parse_number(std::string_view text, std::string_view type) {
    T out = 0;
    std::string digits(text);
    if (std::is_signed_v<T> && text.starts_with('+') && !text.starts_with("+-")) digits.erase(0, 1);
    if (std::is_floating_point_v<T> && codec::has_only_inner_underscores(text))
        std::erase(digits, '_');
    const char* end = digits.data() + digits.size();
    const auto read = std::from_chars(digits.c_str(), end, out);
    return read.ec != std::errc() || read.ptr != end ? bad_text(text, type) : Value(out);
}

Value double_to_int(Arguments args) {
    const double d = get<double>(args);
    if (!(d > -9223372036854775808.0 && d < 9223372036854775808.0))
        return Value::error("integer overflow");
    return static_cast<Int>(d);
}
Value double_to_uint(Arguments args) {
    const double d = get<double>(args);
    if (!(d >= 0 && d < 18446744073709551616.0)) return Value::error("unsigned integer overflow");
    return static_cast<Uint>(d);
}
Value uint_to_int(Arguments args) {
    if (get<Uint>(args) > 9223372036854775807U) return Value::error("integer overflow");
    return static_cast<Int>(get<Uint>(args));
}
Value int_to_uint(Arguments args) {
    if (get<Int>(args) < 0) return Value::error("unsigned integer overflow");
    return static_cast<Uint>(get<Int>(args));
}

Value text_to_bool(Arguments args) {
    const std::string_view s = args[0].text();
    for (const char* yes : {"true", "True", "TRUE", "t", "T", "1"})
        if (s == yes) return true;
    for (const char* no : {"false", "False", "FALSE", "f", "F", "0"})
        if (s == no) return false;
    return bad_text(s, "bool");
}
Value bytes_to_text(Arguments args) {
    const std::string& bytes = *get<Value::Bytes>(args).bytes;
    for (std::size_t at = 0; at < bytes.size();) {
        const std::size_t length = base::utf8_length(std::string_view(bytes).substr(at));
        if (length == 0) return Value::error("invalid UTF-8 in bytes, cannot convert to string");
        at += length;
    }
    return bytes;
}
Value text_to_time(Arguments args) {
    const auto t = args[0].text().size() == 10 ? std::nullopt : parse_time(args[0].text());
    return t && t->seconds >= -62135596800 ? Value(*t)
                                           : bad_text(args[0].text(), "google.protobuf.Timestamp");
}
Value text_to_duration(Arguments args) {
    const auto d = parse_duration(args[0].text());
    return d ? Value(*d) : bad_text(args[0].text(), "google.protobuf.Duration");
}
Value int_to_time(Arguments args) {
    const Int seconds = get<Int>(args);
    if (seconds < -62135596800 || seconds > 253402300799) return Value::error("timestamp overflow");
    return Timestamp{seconds, 0};
}

Value size(Arguments args) {
    return static_cast<Int>(args[0].size());
}

constexpr Function kFunctions[] = {
    {"int(int): int", same},
    {"int(uint): int", uint_to_int},
    {"int(double): int", double_to_int},
    {"int(string): int", [](Arguments args) { return parse_number<Int>(args[0].text(), "int"); }},
    {"int(timestamp): int", [](Arguments args) -> Value { return get<Timestamp>(args).seconds; }},
    {"int(duration): int", [](Arguments args) -> Value { return get<Duration>(args).nanos; }},
    {"uint(uint): uint", same},
    {"uint(int): uint", int_to_uint},
    {"uint(double): uint", double_to_uint},
    {"uint(string): uint",
     [](Arguments args) { return parse_number<Uint>(args[0].text(), "uint"); }},
    {"double(double): double", same},
    {"double(int): double",
     [](Arguments args) -> Value { return static_cast<double>(get<Int>(args)); }},
    {"double(uint): double",
     [](Arguments args) -> Value { return static_cast<double>(get<Uint>(args)); }},
    {"double(string): double",
     [](Arguments args) { return parse_number<double>(args[0].text(), "double"); }},
    {"bool(bool): bool", same},
    {"bool(string): bool", text_to_bool},
    {"string(string): string", same, Cost::kUnit},
    {"string(bool): string",
     [](Arguments args) -> Value { return get<bool>(args) ? "true" : "false"; }},
    {"string(int): string", [](Arguments args) -> Value { return std::to_string(get<Int>(args)); }},
    {"string(uint): string",
     [](Arguments args) -> Value { return std::to_string(get<Uint>(args)); }},
    {"string(double): string",
     [](Arguments args) -> Value { return format_double(get<double>(args)); }},
    {"string(bytes): string", bytes_to_text},
    {"string(timestamp): string",
     [](Arguments args) -> Value { return format_time(get<Timestamp>(args)); }},
    {"string(duration): string",
     [](Arguments args) -> Value { return format_duration(get<Duration>(args)); }},
    {"bytes(bytes): bytes", same},
    {"bytes(string): bytes",
     [](Arguments args) { return Value::bytes(std::string(args[0].text())); }},
    {"timestamp(timestamp): timestamp", same},
    {"timestamp(int): timestamp", int_to_time},
    {"timestamp(string): timestamp", text_to_time},
    {"duration(duration): duration", same},
    {"duration(string): duration", text_to_duration},
    {"dyn(A): dyn", same, Cost::kUnit},
    {"type(A): type", [](Arguments args) -> Value { return args[0].type(); }, Cost::kUnit},
    {"size(string): int", size},
    {"size(bytes): int", size, Cost::kConstant},
    {"size(list(A)): int", size, Cost::kConstant},
    {"size(map(A, B)): int", size, Cost::kConstant},
    {"(string).size(): int", size},
    {"(bytes).size(): int", size, Cost::kConstant},
    {"(list(A)).size(): int", size, Cost::kConstant},
    {"(map(A, B)).size(): int", size, Cost::kConstant},
};

}  // namespace

std::span<const Function> conversion_functions() {
    return kFunctions;
}

}  // namespace api::cel
