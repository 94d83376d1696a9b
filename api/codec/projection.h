#pragma once
// Projection: reads a few fields of an object from its JSON, and builds nothing for the others.
// A value; any thread.

#include <boost/json/object.hpp>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace api {
namespace codec {
class Reader;
}

class Projection {
  public:
    // Selects the field at this path of names, with all that is in it.
    void add(const std::vector<std::string>& path);

    struct Read {
        boost::json::object fields;  // the selected ones, each at its path
        std::string_view metadata;   // the text of that member; empty if there is none
    };
    // CHECKs that `json` is an object. It is the server's own text, which needs no budget.
    Read read(std::string_view json) const;

  private:
    Read read_object(std::string_view json, codec::Reader* in) const;

    bool is_whole_ = false;
    std::map<std::string, Projection, std::less<>> members_;
};

}  // namespace api
