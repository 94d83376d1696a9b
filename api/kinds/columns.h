#pragma once
// The columns of built-in kinds' tables. Pure.

#include <boost/json/array.hpp>
#include <string_view>

#include "api/kinds/cells.h"

namespace kinds {

// columnDefinitions of a Table of that kind.
boost::json::array built_in_columns(std::string_view kind);

// Those of kinds that have no cells of their own, and their row: the date is RFC 3339, because
// clients make an age of it.
boost::json::array plain_columns();
Cells plain_cells(const api::Message& object);

}  // namespace kinds
