#pragma once
// Columns: custom objects as rows of a Table, by a version's additionalPrinterColumns. Immutable;
// any thread.

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <chrono>
#include <vector>

#include "api/codec/projection.h"
#include "api/schema/structural/definition.h"
#include "api/schema/structural/json_path.h"

namespace api::structural {

class Columns {
  public:
    // Name, and the version's own columns; Name and Age where it has none. A column whose path
    // cannot be read has empty cells.
    explicit Columns(const Version& version);

    // columnDefinitions of a Table.
    const boost::json::array& definitions() const { return definitions_; }
    // In the order of the definitions. Dates are told as ages ("5m12s") at `now`.
    boost::json::array cells(const boost::json::object& object,
                             std::chrono::system_clock::time_point now) const;
    // What cells() reads of an object.
    const Projection& projection() const { return projection_; }

  private:
    struct Column {
        std::string type;
        JsonPath path;
        bool readable = false;
    };
    std::vector<Column> columns_;
    boost::json::array definitions_;
    Projection projection_;
};

}  // namespace api::structural
