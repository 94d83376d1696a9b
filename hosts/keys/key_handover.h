#pragma once
// Passes a new cluster key to chosen nodes through the datastore, which the holder of a lost node's
// disk may still be reading. Each node has an X25519 key that never leaves it. The previous cluster
// key authenticates the sender. Any thread.

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace hosts {

// A private key is this many random bytes.
inline constexpr std::size_t kNodeKeyBytes = 32;

// In base64. InvalidArgument for a private key of the wrong length.
base::Result<std::string> node_public_key(std::string_view node_key);

// One line of text, from which only the owners of `public_keys` can take `new_key`.
base::Result<std::string> hand_over(std::string_view old_key, std::string_view new_key,
                                    const std::vector<std::string>& public_keys);
// The new key. InvalidArgument if the handover is not for this node, or not from `old_key`.
base::Result<std::string> take_over(std::string_view handover, std::string_view old_key,
                                    std::string_view node_key);

}  // namespace hosts
