#pragma once
// The text of a transaction, in etcdctl's grammar. Whatever etcdctl would skip, such as a surplus
// word, is an InvalidArgument here. Main thread.

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

// Splits a line at white space. A word is in double quotes with Go's escapes, in single quotes
// without any, or else literal.
base::Result<std::vector<std::string>> split_etcdctl_words(std::string_view line);

// TARGET("KEY") OPERATOR "VALUE". Plain words need no quotes, and KEY alone stands for
// value("KEY"). A lease ID is hexadecimal, and other numbers are decimal.
base::Result<etcdserverpb::Compare> parse_comparison(std::string_view text);

// A get, put or del with the arguments and flags of that command. As in etcdctl, --print-value-only
// has no effect.
base::Result<etcdserverpb::RequestOp> parse_txn_operation(std::string_view text);

}  // namespace tools
