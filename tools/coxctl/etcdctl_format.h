#pragma once
// Responses of the etcd v3 API in the formats of etcdctl's --write-out. Pure.

#include <boost/json/object.hpp>
#include <string>

namespace google::protobuf {
class Message;
}

namespace tools {

// -w json: bytes are base64, and most fields are omitted at their zero value.
boost::json::object etcdctl_json(const google::protobuf::Message& response);

// -w fields: one line for each field. With `is_hex`, IDs are hexadecimal.
std::string etcdctl_fields(const google::protobuf::Message& response, bool is_hex);

}  // namespace tools
