#pragma once
// The requests of the API fuzzer: valid objects of every kind, which a Grammar then changes.

#include <boost/json/value.hpp>
#include <string>
#include <vector>

#include "api/scheme.h"
#include "test/fuzz/api/grammar.h"
#include "test/fuzz/api/server.h"

namespace fuzz {

// A resource, and an object of it for the namespace "n".
struct Sample {
    std::string collection;  // its path
    std::vector<std::string> subresources;
    const api::codec::TypeInfo* type = nullptr;  // null for a custom resource
    boost::json::value object;
};

class Requests {
  public:
    // Creates the tenant's role, a CRD, and an object "a" of each resource. `server` outlives it.
    explicit Requests(Server* server);

    // One request, possibly after the creation of its object, or of a CRD or a policy that applies.
    std::vector<net::Request> next(Grammar& grammar) const;

  private:
    net::Request request_for(const Sample& sample, Grammar& grammar) const;
    std::string token(Grammar& grammar) const;

    Server& server_;
    std::vector<std::vector<Sample>> examples_;  // by resource; the custom resource is the first
};

}  // namespace fuzz
