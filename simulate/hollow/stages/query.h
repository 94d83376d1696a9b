#pragma once
// Query: an expression in the language of jq, as far as stages need it: paths, lists, pipes,
// select(), comparisons, and, or, not, //. Immutable; any thread.

#include <boost/json/value.hpp>
#include <memory>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace tools::stages {

struct QueryNode;

class Query {
  public:
    // InvalidArgument names what is not known.
    static base::Result<Query> parse(std::string_view text);
    // Null ones are left out; nothing where it cannot be carried out, such as on what is no list.
    std::vector<boost::json::value> run(const boost::json::value& document) const;

  private:
    std::shared_ptr<const QueryNode> root_;
};

}  // namespace tools::stages
