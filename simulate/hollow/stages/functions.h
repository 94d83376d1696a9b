#pragma once
// The functions of templates: Go's own, KWOK's, and those of Sprig that work on texts, numbers,
// lists and maps. Pure but for what Surroundings answer.

#include <boost/json/value.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace tools::stages {

// What a template may ask of where its object is. On the caller's loop.
class Surroundings {
  public:
    virtual ~Surroundings() = default;
    virtual std::string now() const = 0;         // RFC 3339 with fractions
    virtual std::string start_time() const = 0;  // of the program
    // Of the object's own node.
    virtual std::string node_name() const = 0;
    virtual int node_port() const = 0;
    virtual std::string node_ip(const std::string& node) const = 0;  // "": the object's own
    // The same for the same uid; the node's where the pod has its network.
    virtual std::string pod_ip(const std::string& node, bool host_network,
                               const std::string& uid) const = 0;
};

using Arguments = std::vector<boost::json::value>;
struct Function {
    std::string_view name;
    std::size_t least;  // arguments
    std::size_t most;
    base::Result<boost::json::value> (*call)(const Arguments&, const Surroundings&);
};
// Null when there is none.
const Function* find_function(std::string_view name);

// As templates see a value: false, 0, "", null and what is empty are not true.
bool is_true(const boost::json::value& value);
// As Go prints it.
std::string to_text(const boost::json::value& value);

}  // namespace tools::stages
