#pragma once
// KeyOperation: the arguments and flags of get, put and del, as commands and as the operations of a
// transaction, and the requests that they stand for. They are etcdctl's. Main thread.

#include "base/result.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/key_range.h"

namespace tools {

struct KeyOperation {
    KeyRange range;
    bool prev_kv = false;
    // get
    bool serializable = false;
    std::string consistency = "l";
    bool keys_only = false;
    bool count_only = false;
    bool values_only = false;
    std::string order;
    std::string sort_by;
    std::int64_t limit = 0;
    std::int64_t revision = 0;
    std::int64_t min_create = 0, max_create = 0, min_mod = 0, max_mod = 0;
    // put
    std::string value;
    std::string lease;
    bool ignores_value = false;
    bool ignores_lease = false;

    // Each binds the options of that operation to this object, which must outlive `command`.
    void add_get_options(CLI::App* command);
    void add_put_options(CLI::App* command);
    void add_del_options(CLI::App* command);

    // InvalidArgument names the flag.
    base::Result<etcdserverpb::RangeRequest> range_request() const;
    base::Result<etcdserverpb::PutRequest> put_request() const;
    etcdserverpb::DeleteRangeRequest delete_request() const;
};

}  // namespace tools
