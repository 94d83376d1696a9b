#pragma once
// The AES formats of kube-apiserver's providers, by OpenSSL. Any thread. Keys have 16, 24 or 32
// bytes, which is CHECKed. Decryption returns DataLoss for a wrong key or corrupt data.

#include <string>
#include <string_view>

#include "base/result.h"

namespace apiserver::encryption {

bool is_aes_key(std::string_view key);

// A random IV, then the ciphertext with PKCS #7 padding. It is not authenticated, so a wrong key
// sometimes yields garbage instead of an error.
std::string cbc_encrypt(std::string_view key, std::string_view plaintext);
base::Result<std::string> cbc_decrypt(std::string_view key, std::string_view data);

// A random nonce, the ciphertext, then the tag, which also authenticates `context`.
std::string gcm_encrypt(std::string_view key, std::string_view context, std::string_view plaintext);
base::Result<std::string> gcm_decrypt(std::string_view key, std::string_view context,
                                      std::string_view data);

// 32 random bytes, then GCM under the key that HKDF-Expand (SHA-256) derives from them and `seed`.
inline constexpr std::size_t kSeedBytes = 32;
std::string derived_gcm_encrypt(std::string_view seed, std::string_view context,
                                std::string_view plaintext);
base::Result<std::string> derived_gcm_decrypt(std::string_view seed, std::string_view context,
                                              std::string_view data);

}  // namespace apiserver::encryption
