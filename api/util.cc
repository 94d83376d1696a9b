#include "api/util.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <charconv>

#include "api/codec/equal.h"
#include "base/clock.h"
#include "base/random.h"

namespace api {
namespace {
constexpr std::string_view kAlphabet = "bcdfghjklmnpqrstvwxz2456789";

// Requires that ByteSizeLong() was called since the last change.
std::string bytes_of_sized(const Message& message) {
    const int size = message.GetCachedSize();
    std::string out(static_cast<std::size_t>(size), '\0');
    google::protobuf::io::ArrayOutputStream stream(out.data(), size);
    google::protobuf::io::CodedOutputStream coded(&stream);
    coded.SetSerializationDeterministic(true);
    message.SerializeWithCachedSizes(&coded);
    coded.Trim();
    return out;
}
}  // namespace

std::chrono::system_clock::time_point wall_now() {
    return base::system_now();
}

std::int64_t version_of(const Message& object) {
    const std::string& text = meta_of(object).resourceversion();
    std::int64_t out = 0;
    std::from_chars(text.data(), text.data() + text.size(), out);
    return out;
}

void remove_finalizer(Message* object, std::string_view finalizer) {
    auto* all = mutable_meta(object)->mutable_finalizers();
    all->erase(std::remove(all->begin(), all->end(), finalizer), all->end());
}

bool same(const Message& a, const Message& b) {
    // Generated code writes both in less time than reflection takes to read one.
    return &a == &b ||
           (a.ByteSizeLong() == b.ByteSizeLong() && bytes_of_sized(a) == bytes_of_sized(b));
}

bool equivalent(const Message& a, const Message& b) {
    return codec::is_equivalent(a, b);
}

std::string stable_bytes(const Message& message) {
    return message.ByteSizeLong() == 0 ? std::string() : bytes_of_sized(message);
}

std::string safe_hash(std::string_view bytes) {
    std::uint32_t hash = 2166136261U;
    for (const char c : bytes) {
        hash ^= static_cast<unsigned char>(c);
        hash *= 16777619U;
    }
    std::string out;
    for (const char digit : std::to_string(hash))
        out += kAlphabet[static_cast<std::size_t>(digit) % kAlphabet.size()];
    return out;
}

std::string random_suffix(int length) {
    base::Random random(base::entropy64());
    std::string out;
    for (int i = 0; i < length; ++i)
        out += kAlphabet[random.below(kAlphabet.size())];
    return out;
}

}  // namespace api
