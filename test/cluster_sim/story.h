#pragma once
// Stories: lists of user actions and faults, as JSON objects. Each step has its own seed, so that
// removing one step changes the others as little as possible. Pure.

#include <boost/json/value.hpp>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/result.h"

namespace cluster_sim {

using Step = boost::json::object;
using Story = std::vector<Step>;

// A field of a step, or `otherwise` if it is missing.
std::string text_at(const Step& step, std::string_view key, std::string_view otherwise = {});
std::int64_t number_at(const Step& step, std::string_view key, std::int64_t otherwise = 0);

// Expands one or two of the grammar's themes, and some of its disturbances. The notation:
//
//     (a|b)       one of the alternatives; the result may be a number, a boolean or null
//     $rule       that rule, or one of its items if it is a list
//     NAME        "a" or "b", the same throughout a step
//     KIND        one of the kinds of the story's themes
//     key~        a field that half of the stories never set, and the others sometimes
//     key~theme   a field that is usually set in stories with that theme, and otherwise never
//     ...         a key whose value is merged into the enclosing object
//
// If the grammar has a field `only`, a story without that theme is empty.
Story generate(const boost::json::value& grammar, std::uint64_t seed);

// Removes steps, and then fields, for as long as `still_fails`.
Story shrink(Story story, const std::function<bool(const Story&)>& still_fails);

// A YAML list, one step per line.
std::string format_story(const Story& story);
base::Result<Story> parse_story(std::string_view yaml);

}  // namespace cluster_sim
