#pragma once
// The objects that a simulation is given, without those that it must not or cannot use. Secrets
// are dropped here, so that no later stage can reveal their values. Blocking.

#include <boost/json/value.hpp>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"

namespace simulate {

namespace json = boost::json;

// What the simulation leaves out: the names of the affected objects, by explanation.
using Omissions = std::map<std::string, std::set<std::string>>;

// The string at a JSON pointer; "" if there is none.
std::string text_at(const json::value& value, std::string_view pointer);

// It has an apiVersion, a kind and a name.
struct InputObject {
    json::value value;
    std::string origin;  // for errors

    std::string kind() const { return text_at(value, "/kind"); }
    std::string uid() const { return text_at(value, "/metadata/uid"); }
    // "namespace/name", or "name".
    std::string key() const;
    json::object& metadata() { return value.at("metadata").as_object(); }
};

struct Input {
    // Adds a YAML or JSON file, all such files below a directory, or a snapshot. Errors name the
    // file.
    base::Status read(const std::string& path);
    // Adds an object, or the items of a List or an array.
    base::Status add(json::value value, const std::string& origin);

    std::vector<InputObject> objects;
    std::size_t seen = 0;  // objects, including those that are left out
    Omissions omissions;
    // Of a dump or snapshot: the time of the last activity that it shows.
    std::optional<std::chrono::system_clock::time_point> taken_at;
};

// An RFC 3339 time from 1970 to 2200. InvalidArgument.
base::Result<std::chrono::system_clock::time_point> parse_calendar_time(std::string_view text);

}  // namespace simulate
