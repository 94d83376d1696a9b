#pragma once
// What another API server's OpenAPI v2 document adds to ours. Pure.

#include <boost/json/object.hpp>
#include <string_view>

#include "api/codec/json_equal.h"
#include "base/result.h"

namespace api {

struct ForeignApi {
    boost::json::object paths;        // with shared parameters written out
    boost::json::object definitions;  // those that the paths lead to

    bool operator==(const ForeignApi& other) const {
        return objects_equal(paths, other.paths) && objects_equal(definitions, other.definitions);
    }
};

// The part below `prefix` ("/apis/GROUP/VERSION/"). InvalidArgument for a reference to nothing, for
// which clients would refuse the whole document.
base::Result<ForeignApi> read_foreign_api(std::string_view text, std::string_view prefix);

}  // namespace api
