#pragma once
// Equality of JSON values. Boost.JSON's operator== copies each member of an object before it
// compares it, at every level, so a deep value of 1 MB takes 500 MB. Code that clients reach
// therefore uses these, which test/api/check_comparisons.py enforces. Pure; any thread.

#include <boost/json/value.hpp>

namespace api {

bool json_equal(const boost::json::value& a, const boost::json::value& b);
// Without the copies that a conversion to a value would make.
bool objects_equal(const boost::json::object& a, const boost::json::object& b);
bool arrays_equal(const boost::json::array& a, const boost::json::array& b);

}  // namespace api
