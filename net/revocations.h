#pragma once
// Client certificates that a server rejects, whichever CA signed them. Unlike a CRL, this can name
// certificates whose serial numbers nobody has recorded. Pure.

#include <cstdint>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/sha256.h"

namespace net {

class Revocations {
  public:
    // Every certificate for this key, a SubjectPublicKeyInfo in DER. Returns the entry's name.
    std::string add_key(std::string_view public_key) {
        return add(entry("key:", public_key), kForever);
    }
    // Every certificate with this common name whose notBefore is at most this Unix time.
    std::string add_user(std::string_view name, std::int64_t not_before_s) {
        return add(entry("user:", name), not_before_s);
    }

    // The limit of notBefore, by the entry's name. That of a key is kForever.
    const std::map<std::string, std::int64_t>& entries() const { return entries_; }
    static constexpr std::int64_t kForever = INT64_MAX;

    bool empty() const { return entries_.empty(); }
    bool contains(std::string_view name, std::string_view public_key,
                  std::int64_t not_before_s) const {
        const auto user = entries_.find(entry("user:", name));
        return (user != entries_.end() && not_before_s <= user->second) ||
               entries_.contains(entry("key:", public_key));
    }

    // The contents of a file for ServerTls::revoked.
    std::string encode() const {
        std::string out(kHeader);
        for (const auto& [name, limit] : entries_)
            out += name + " " + std::to_string(limit) + "\n";
        return out;
    }
    static std::optional<Revocations> decode(std::string_view text) {
        if (!text.starts_with(kHeader)) return std::nullopt;
        std::istringstream words(std::string(text.substr(kHeader.size())));
        Revocations out;
        for (std::string name; words >> name;)
            if (!(words >> out.entries_[name])) return std::nullopt;
        return out;
    }

  private:
    static constexpr std::string_view kHeader = "coxswain-revocations v1\n";

    static std::string entry(const char* kind, std::string_view bytes) {
        return kind + base::hex_encode(base::sha256(bytes));
    }

    std::string add(std::string name, std::int64_t not_before_s) {
        std::int64_t& limit = entries_[name];
        limit = std::max(limit, not_before_s);
        return name;
    }

    std::map<std::string, std::int64_t> entries_;
};

}  // namespace net
