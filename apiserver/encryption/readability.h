#pragma once
// Whether a configuration can decrypt what is stored. The watch cache holds plaintext, so a running
// API server does not notice that it has lost a key. After its next start, that resource is
// unavailable. Runs on the loop of the providers' KMS plugins.

#include <memory>
#include <optional>
#include <string>

#include "apiserver/encryption/providers.h"
#include "kvstore/client.h"

namespace apiserver::encryption {

// An error that names the object and the key or provider that it needs, unless `providers` can read
// the stored `value`. Values that the API server does not read pass.
base::Task<void> check_readable(std::shared_ptr<const Providers> providers, std::string key,
                                std::string value);

struct Unreadable {
    std::string key;
    base::Error error;  // of check_readable()
};

struct ReadabilityScan {
    std::shared_ptr<const Providers> providers;
    // If set, values that these cannot read either are skipped.
    std::shared_ptr<const Providers> baseline;
    // If set, it is checked first. The previous result makes a repeated scan cheap.
    std::string suspect;
};

// Reads all current objects from one member, which needs no quorum, and returns the first that
// fails check_readable(). An error is the datastore's. `store` returns values as they are stored,
// and outlives the task.
base::Task<std::optional<Unreadable>> find_unreadable(kvstore::Client* store, ReadabilityScan scan);

}  // namespace apiserver::encryption
