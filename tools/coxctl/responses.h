#pragma once
// Prints the responses of the commands that etcdctl has too, in the format that -o or -w selects.
// Main thread.

#include <boost/json/object.hpp>
#include <string>

#include "base/result.h"
#include "kvstore/proto/kv.pb.h"

namespace tools {

// Prints the response and returns true if -w is json, fields or protobuf.
bool print_for_write_out(const google::protobuf::Message& response);

// Prints whichever of the three the flags select. It succeeds, so a command can return it.
base::Status print_response(const google::protobuf::Message& response,
                            const boost::json::object& json, const std::string& text);

boost::json::object kv_json(const mvccpb::KeyValue& kv);
boost::json::array kvs_json(const google::protobuf::RepeatedPtrField<mvccpb::KeyValue>& kvs);

// Each is one entry of the text format, with its line feed, and obeys --hex. On a terminal, a
// Kubernetes object is YAML, and an encrypted one is described.
std::string key_text(const std::string& key);
std::string value_text(const std::string& value);
std::string kv_text(const mvccpb::KeyValue& kv);

// Prints one YAML document: the Kubernetes object in `kv`, or else `fields`, which describe `kv`.
// `event` is "", or the word that precedes the key in the object's comment.
void print_kv_yaml(const mvccpb::KeyValue& kv, boost::json::object fields,
                   const std::string& event);

// Responses of the etcd v3 API in the formats of etcdctl's --write-out. Pure.

// -w json: bytes are base64, and most fields are omitted at their zero value.
boost::json::object etcdctl_json(const google::protobuf::Message& response);

// -w fields: one line for each field. With `is_hex`, IDs are hexadecimal.
std::string etcdctl_fields(const google::protobuf::Message& response, bool is_hex);

}  // namespace tools
