#pragma once
// Between kinds of scalars: texts as times, durations and bytes, and back. Pure.

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "api/budget.h"
#include "api/schema/cel/value.h"

namespace api::cel {

// RFC 3339, or a date alone; nullopt for what is none.
std::optional<Timestamp> parse_time(std::string_view text);
// "1h2m"; nullopt for what is none.
std::optional<Duration> parse_duration(std::string_view text);

// "2024-05-01T10:20:30.5Z".
std::string format_time(Timestamp t);
// "3723.5s".
std::string format_duration(Duration d);
// As Go writes it in its shortest form: 0.5, 1e+21.
std::string format_double(double d);

// A value as JSON; nullopt for what JSON has nothing for: types, addresses, maps whose keys are no
// strings. Also nullopt if it exceeds `budget`.
std::optional<boost::json::value> to_json(const Value& value, Budget* budget);

// Any value as text, as errors show it: strings without quotes, [1, 2], {a: 1}.
std::string display(const Value& value);
// `%s`, `%d`, `%.2f`, `%e`, `%b`, `%o`, `%x`, `%X` and `%%` with the elements of `args`. An error
// value when they do not fit.
Value format(std::string_view form, const List& args);

}  // namespace api::cel
