#pragma once
// Opens the keyring that was read from the datastore.

#include "hosts/keys/keyring.h"

namespace hosts {

// As open_keyring(), but the error for another cluster's keyring names the repair. Deleting it
// makes the nodes store their own copies. The snapshot preserves keys that only the deleted one
// has.
inline base::Result<Keyring> open_stored_keyring(std::string_view sealed,
                                                 std::string_view cluster_key) {
    auto keyring = open_keyring(sealed, cluster_key);
    if (keyring || keyring.error().code != base::Code::kInvalidArgument) return keyring;
    return base::invalid_argument(
        keyring.error().message +
        ". If another cluster's keyring has replaced this one's, start all control-plane nodes, "
        "save a snapshot, and then run coxctl del /coxswain/keyring");
}

}  // namespace hosts
