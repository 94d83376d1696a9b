#pragma once
// Where an API server finds its keys for encryption at rest.

#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace apiserver::encryption {

// Keys for Secrets that the cluster keeps in its own datastore.
struct StoredKeys {
    // The datastore key that holds them. Empty: there are none.
    std::string key;
    // Turns its value into an EncryptionConfiguration with one rule, for Secrets, without KMS
    // providers. Called on each API loop.
    std::function<base::Result<std::string>(std::string_view value)> to_configuration;
};

struct Options {
    std::string file;  // an EncryptionConfiguration; empty: there is none
    bool automatic_reload = false;
    // For Secrets, these follow the providers of the file.
    StoredKeys stored;
    // --etcd-prefix. A value is authenticated together with the key under which it is stored.
    std::string key_prefix = "/registry";

    bool is_set() const { return !file.empty() || !stored.key.empty(); }
};

}  // namespace apiserver::encryption
