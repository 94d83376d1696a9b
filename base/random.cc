#include "base/random.h"

#include <sys/random.h>

#include <algorithm>
#include <boost/uuid/uuid_io.hpp>

#include "base/check.h"
#include "base/virtual_time.h"

namespace base {

std::uint64_t entropy64() {
    if (auto* time = VirtualTime::current()) return time->random().next();
    std::uint64_t value = 0;
    CHECK(getrandom(&value, sizeof value, 0) == sizeof value);
    return value;
}

std::string random_bytes(std::size_t count) {
    std::string out(count, '\0');
    if (auto* time = VirtualTime::current()) {
        for (char& byte : out)
            byte = static_cast<char>(time->random().next());
        return out;
    }
    // The kernel gives 256 bytes in one piece.
    for (std::size_t at = 0; at < count;) {
        const ssize_t n = getrandom(out.data() + at, std::min<std::size_t>(count - at, 256), 0);
        CHECK(n > 0);
        at += static_cast<std::size_t>(n);
    }
    return out;
}

std::string random_uuid() {
    boost::uuids::uuid id{};
    std::ranges::copy(random_bytes(id.size()), id.begin());
    // The version and the variant (RFC 9562).
    id.data[6] = static_cast<std::uint8_t>((id.data[6] & 0x0F) | 0x40);
    id.data[8] = static_cast<std::uint8_t>((id.data[8] & 0x3F) | 0x80);
    return boost::uuids::to_string(id);
}

}  // namespace base
