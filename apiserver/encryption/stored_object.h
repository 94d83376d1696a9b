#pragma once
// What lies in the store, as the message that the resource is stored as. Pure; any thread.

#include <memory>
#include <string>
#include <string_view>

#include "api/object.h"
#include "api/scheme.h"
#include "base/error.h"

namespace apiserver {

// Reads both of upstream's forms: the Protobuf envelope, and JSON, in which it writes custom
// objects and CustomResourceDefinitions. An object in another version than the stored one is
// converted, definitions of apiextensions.k8s.io/v1beta1 among them. Null when the bytes are no
// object of the resource.
std::unique_ptr<api::Message> decode_stored(const api::ResourceInfo& resource,
                                            std::string_view bytes);

// Whether the value is encrypted at rest. Above the EncryptingStore, that means that it could not
// be decrypted.
bool is_encrypted(std::string_view bytes);
// Precedes a plaintext value of a resource whose providers do not include identity.
inline constexpr std::string_view kRejectedPlaintext = "k8s:enc:rejected-plaintext";
// The error (Internal) for such a value. It names the missing provider or key.
base::Error missing_key(std::string_view key, std::string_view bytes);
// Follows an encrypted value that the key which it names has failed to decrypt.
inline constexpr std::string_view kFailedDecryption = "\nfailed-decryption";
// Why decode_stored() rejects the value, in the words that clients look for. A string literal.
const char* why_undecodable(std::string_view bytes);
// The InternalError for a read that meets such a value.
base::Error undecodable_value(std::string_view key, const char* why = why_undecodable(""));

// Go's encoder also writes fields that hold their zero value, metadata.selfLink among them, so
// its objects differ from equal ones of ours. Constant time.
bool is_written_by_go(const api::Message& object);
// The envelope that we would store for the same object in the same version: defaults filled in,
// no zero values, no unknown fields. "" if `bytes` is not a valid envelope of the resource.
std::string normalize_envelope(const api::ResourceInfo& resource, std::string_view bytes);

}  // namespace apiserver
