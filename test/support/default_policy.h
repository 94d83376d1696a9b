#pragma once
// Writing the default roles and bindings takes a quarter of a test that starts an API server. So
// the first server of a program writes them, and the later ones find them in their store, as after
// a restart. One test at a time may call these, on the loop of its store.

#include <map>
#include <string>

#include "test/apiserver/live_store.h"

namespace test {

// The values by their keys. Empty until keep_default_policy() has been called.
inline std::map<std::string, std::string> g_default_policy;

// For a new store, before its server starts.
inline void load_default_policy(LiveStore& store) {
    for (const auto& [key, value] : g_default_policy)
        store.set(key, value);
}

// Once the server is ready, before the test writes anything.
inline void keep_default_policy(const LiveStore& store) {
    if (!g_default_policy.empty()) return;
    for (const auto& [key, kv] : store.keys())
        if (key.starts_with("/registry/clusterrole") || key.starts_with("/registry/role"))
            g_default_policy[key] = kv.value();
}

}  // namespace test
