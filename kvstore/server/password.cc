#include "kvstore/server/password.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>

#include <memory>

namespace kvstore {

namespace {

constexpr std::size_t kSaltBytes = 16;
constexpr std::size_t kMaxPasswordBytes = 72;

// "" when crypt() refuses.
std::string bcrypt(std::string_view password, const std::string& setting) {
    auto data = std::make_unique<crypt_data>();
    // Not crypt_r: a sanitizer's own of that name keeps the library from being linked.
    const char* out = ::crypt_rn(std::string(password).c_str(), setting.c_str(), data.get(),
                                 static_cast<int>(sizeof(*data)));
    return out != nullptr ? out : "";
}

}  // namespace

base::Status check_new_password(std::string_view text) {
    if (text.find('\0') != std::string_view::npos)
        return base::invalid_argument("etcdserver: a password must not contain a NUL byte");
    if (text.size() > kMaxPasswordBytes)
        return base::invalid_argument("etcdserver: a password must not be longer than 72 bytes");
    return {};
}

base::Result<std::string> hash_password(std::string_view password, int cost) {
    TRY_VOID(check_new_password(password));
    char salt[kSaltBytes] = {};
    if (RAND_bytes(reinterpret_cast<unsigned char*>(salt), sizeof salt) != 1)
        return base::internal_error("cannot hash the password: OpenSSL has no randomness");
    char setting[CRYPT_GENSALT_OUTPUT_SIZE] = {};
    const bool has_setting = ::crypt_gensalt_rn("$2b$", static_cast<unsigned long>(cost), salt,
                                                sizeof salt, setting, sizeof setting) != nullptr;
    std::string out = has_setting ? bcrypt(password, setting) : "";
    if (!is_password_record(out))
        return base::internal_error("cannot hash the password: libcrypt rejects bcrypt");
    return out;
}

bool is_password_record(std::string_view record) {
    constexpr std::size_t kBytes = 60;
    constexpr std::string_view kLetters =
        "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    if (record.size() != kBytes || !record.starts_with("$2") || record[3] != '$' ||
        record[6] != '$' || std::string_view("aby").find(record[2]) == std::string_view::npos)
        return false;
    const auto cost = record.substr(4, 2);
    return cost >= "04" && cost <= "15" && cost[1] >= '0' && cost[1] <= '9' &&
           record.find_first_not_of(kLetters, 7) == std::string_view::npos;
}

bool password_matches(std::string_view password, std::string_view record) {
    password = password.substr(0, kMaxPasswordBytes);
    if (password.empty() || !is_password_record(record) || !check_new_password(password))
        return false;
    const std::string got = bcrypt(password, std::string(record));
    return got.size() == record.size() && CRYPTO_memcmp(got.data(), record.data(), got.size()) == 0;
}

const std::string& impossible_password() {
    static const std::string record = "$2b$10$" + std::string(53, '.');
    return record;
}

}  // namespace kvstore
