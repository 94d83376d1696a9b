#pragma once
// Sample: what `coxctl top` knows of a control plane at one moment, built from the responses to
// GET /debug/load. Pure. The strings in a Sample are what a server has sent, and may be any bytes.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace top {

// The load of one user, or on one resource.
struct Row {
    // Ranks rows by everything that they cost, with the same weights as the server.
    double load() const;

    std::string name;
    std::string priority_level;  // of users only
    std::string top_request;     // likewise
    double cpu_cores = 0;
    double requests_per_second = 0;
    double bytes_per_second = 0;
    double rejected_per_second = 0;
    double watches = 0;
    double queued = 0;
    double held_bytes = 0;
};

struct Datastore {
    std::string member_id;
    bool is_leader = false;
    bool has_leader = false;
    std::int64_t revision = 0;
    std::int64_t term = 0;
    std::int64_t committed_index = 0;
    std::int64_t applied_index = 0;
    std::int64_t cache_revision = 0;
};

struct Server {
    std::string address;
    std::string error;  // if not empty, the server was not sampled and the rest is unset
    std::vector<std::string> peers;  // all API servers that it knows
    bool ready = false;
    std::int64_t workers = 0;
    double busy = 0;  // 0 to 1
    std::int64_t connections = 0;
    std::int64_t limit_bytes = 0;
    std::int64_t used_bytes = 0;
    std::int64_t client_bytes = 0;
    std::string pressure;
    std::optional<Datastore> datastore;  // unless it does not respond
    std::vector<Row> users;
    std::vector<Row> resources;
};

// Who holds a Lease. Both are empty if it is free.
struct Holder {
    std::string name;
    std::string error;
};

// The field by which rows are ordered. Null: Row::load().
using SortKey = double Row::*;

struct Sample {
    // The rows of all servers, summed by name, highest first. `table` is users or resources.
    std::vector<Row> sum(std::vector<Row> Server::*table, SortKey key) const;
    // Log entries that some member knows to be committed, and this one has not applied.
    std::int64_t lag(const Datastore& member) const;
    // Its strings may be invalid UTF-8, which the caller must encode.
    std::string to_json(SortKey key) const;

    std::vector<Server> servers;
    Holder controllers;
    Holder scheduler;
};

// InvalidArgument if `body` is not a load report. Missing fields count as zero.
base::Result<Server> parse_load(std::string_view body);
// The holder of a Lease in JSON.
base::Result<std::string> parse_holder(std::string_view body);

}  // namespace top
