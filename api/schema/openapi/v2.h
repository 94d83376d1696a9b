#pragma once
// OpenAPI v2 in Protobuf: the messages of gnostic's openapi.v2, which older kubectl reads. What
// this project's documents do not use is not carried over. Pure.

#include <boost/json/object.hpp>
#include <cstddef>
#include <string>
#include <string_view>

namespace api::openapi {

// The bytes of a document around its encoded paths and schemas.
struct Frame {
    std::string before_paths;
    std::string before_schemas;
    std::string end;
    std::string separator;  // between two paths, or two schemas
};

// An entry of an openapi.v2.Document's paths, and one of its definitions, from their JSON.
std::string v2_path(std::string_view path, const boost::json::value& item);
std::string v2_definition(std::string_view name, const boost::json::value& definition);
// The rest of a document whose entries have these total sizes.
Frame v2_frame(const boost::json::object& info, std::size_t paths_bytes,
               std::size_t definitions_bytes);

}  // namespace api::openapi
