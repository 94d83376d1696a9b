#pragma once
// Requests of etcd's services, made from a fuzzer's input. Each byte is a decision, so that a few
// bytes can stand for a large request. It knows the messages only by their descriptors. Pure.

#include <google/protobuf/descriptor.h>

#include <string>

#include "test/fuzz/target.h"

namespace fuzz {

// Long texts consist of this.
inline constexpr char kFiller = 'x';

// A method of any service. Those of KV are more likely, because they make the others' state.
const google::protobuf::MethodDescriptor& pick_method(Reader* in);

// An encoded message of that type, of at most a few megabytes.
std::string make_message(const google::protobuf::Descriptor& type, Reader* in);

}  // namespace fuzz
