#pragma once
// Caller: on whose behalf a request is made. A value.

#include <cstdint>
#include <functional>
#include <string>

namespace kvstore {

struct Caller {
    // The store's own users in this process (the API server, expiring leases), and other members:
    // never checked.
    bool trusted = true;
    std::string user;
    // The revision of users and roles in which the user was recognized; 0 when nobody was.
    std::uint64_t auth_revision = 0;
    // Whether the client has stopped waiting. Empty: it never does.
    std::function<bool()> has_left = nullptr;

    // Somebody from outside who has not said who they are.
    static Caller nobody() {
        Caller out;
        out.trusted = false;
        return out;
    }
    static Caller named(std::string user, std::uint64_t auth_revision) {
        Caller out;
        out.trusted = false;
        out.user = std::move(user);
        out.auth_revision = auth_revision;
        return out;
    }
};

}  // namespace kvstore
