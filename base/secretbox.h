#pragma once
// NaCl's secretbox (XSalsa20 and Poly1305), by libsodium, in the layout of Kubernetes' secretbox
// provider: a random nonce, the tag, then the ciphertext. Any thread.

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"

namespace base {

inline constexpr std::size_t kSecretboxKeyBytes = 32;

// CHECKs the length of the key.
std::string secretbox_encrypt(std::string_view key, std::string_view plaintext);
// CHECKs the length of the key. DataLoss if the key is wrong or the data was changed.
Result<std::string> secretbox_decrypt(std::string_view key, std::string_view box);

}  // namespace base
