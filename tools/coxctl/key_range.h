#pragma once
// The keys that a command selects: one key, a range, a prefix, or all keys from one on.

#include <CLI/CLI.hpp>
#include <string>

#include "kvstore/mvcc/schema.h"

namespace tools {

struct KeyRange {
    std::string key;
    std::string end;
    bool is_prefix = false;
    bool is_from_key = false;

    // Adds the positionals and the flags, and returns the key's option. This must outlive
    // `command`.
    CLI::Option* add_to(CLI::App* command) {
        auto* first = command->add_option("key", key, "Key, or the first key of a range.");
        auto* last = command->add_option("range-end", end, "End of the range (exclusive).");
        auto* prefix = command->add_flag("--prefix", is_prefix,
                                         "Select all keys that have the given key as a prefix.");
        prefix->excludes(last);
        command->add_flag("--from-key", is_from_key, "Select the given key and all keys after it.")
            ->excludes(prefix)
            ->excludes(last);
        return first;
    }

    // Sets the fields key and range_end of an etcd v3 message.
    template <class Request>
    void fill(Request* request) const {
        const std::string zero(1, '\0');
        request->set_key((is_prefix || is_from_key) && key.empty() ? zero : key);
        request->set_range_end(is_prefix     ? kvstore::schema::prefix_end(key)
                               : is_from_key ? zero
                                             : end);
    }
};

}  // namespace tools
