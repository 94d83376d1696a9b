#include "test/fuzz/etcd/messages.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <vector>

#include "base/bytes.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/health.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/members.pb.h"
#include "kvstore/proto/rpc.pb.h"

namespace fuzz {
namespace {

namespace gp = google::protobuf;
using namespace std::string_view_literals;

constexpr std::size_t kMaxMessageBytes = std::size_t{2} << 20;
constexpr std::size_t kMaxCopiedBytes = std::size_t{16} << 10;
constexpr int kMaxDepth = 6;

// Few, so that requests meet the same keys, users and leases.
constexpr std::array kWords = {"a"sv,   "a"sv,    "a"sv,  "b"sv,
                               "a/1"sv, "root"sv, "\0"sv, "http://a:1"sv};
using Limits = std::numeric_limits<std::int64_t>;
constexpr std::array<std::int64_t, 12> kNumbers = {
    1, 1, 2, 2, 3, 4, 60, -1, 1LL << 31, 9'000'000'000, Limits::max(), Limits::min()};
constexpr std::array<std::size_t, 8> kCopies = {1, 1, 1, 2, 60, 60, 120, 1000};

template <class Choices>
auto pick(const Choices& choices, Reader* in) {
    return choices[in->byte() % choices.size()];
}

// A word, or a length around a power of two.
std::string make_text(Reader* in) {
    if (in->byte() % 4 != 3) return std::string(pick(kWords, in));
    const std::size_t power = std::size_t{1} << (6U + (in->byte() % 15U));
    std::string out(power - 1 + (in->byte() % 3U), kFiller);
    return out;
}

// How often a field is set. As in real requests, options are rare, so that most requests are valid.
int times_in_32(const gp::FieldDescriptor& field) {
    if (field.is_repeated()) return 16;
    if (field.index() == 0 || field.name() == "key") return 30;
    return field.cpp_type() == gp::FieldDescriptor::CPPTYPE_STRING ? 16 : 3;
}

std::string encode_message(const gp::Descriptor& type, Reader* in, int depth);

std::string encode_field(const gp::FieldDescriptor& field, Reader* in, int depth) {
    const bool is_message = field.cpp_type() == gp::FieldDescriptor::CPPTYPE_MESSAGE;
    const bool has_length = is_message || field.cpp_type() == gp::FieldDescriptor::CPPTYPE_STRING;
    std::string out;
    base::append_varint(&out,
                        (static_cast<std::uint64_t>(field.number()) * 8) + (has_length ? 2 : 0));
    if (has_length) {
        const std::string content =
            is_message ? encode_message(*field.message_type(), in, depth + 1) : make_text(in);
        base::append_varint(&out, content.size());
        return out + content;
    }
    // One more than an enumeration has, as a newer client may send it.
    const gp::EnumDescriptor* values = field.enum_type();
    const std::int64_t number =
        values != nullptr ? in->byte() % (values->value_count() + 1) : pick(kNumbers, in);
    base::append_varint(&out, static_cast<std::uint64_t>(number));
    return out;
}

std::string encode_message(const gp::Descriptor& type, Reader* in, int depth) {
    std::string out;
    if (depth > kMaxDepth) return out;
    const int alternative = in->byte();
    for (int i = 0; i < type.field_count(); ++i) {
        const gp::FieldDescriptor& field = *type.field(i);
        const gp::OneofDescriptor* group = field.containing_oneof();
        const bool is_set = group != nullptr
                                ? group->field(alternative % group->field_count()) == &field
                                : in->byte() % 32 < times_in_32(field);
        if (!is_set) continue;
        for (int items = field.is_repeated() ? 1 + (in->byte() % 4 / 3) : 1; items > 0; --items) {
            const std::string one = encode_field(field, in, depth);
            std::size_t copies = field.is_repeated() ? pick(kCopies, in) : 1;
            copies = std::min(copies, 1 + (kMaxCopiedBytes / one.size()));
            for (; copies > 0 && out.size() + one.size() <= kMaxMessageBytes; --copies)
                out += one;
        }
    }
    return out;
}

std::vector<const gp::MethodDescriptor*> all_methods() {
    std::vector<const gp::MethodDescriptor*> out;
    for (const gp::Descriptor* message :
         {etcdserverpb::PutRequest::descriptor(), v3electionpb::CampaignRequest::descriptor(),
          v3lockpb::LockRequest::descriptor(), grpc::health::v1::HealthCheckRequest::descriptor(),
          coxswainpb::MembersChangeRequest::descriptor()})
        for (int s = 0; s < message->file()->service_count(); ++s) {
            const gp::ServiceDescriptor& service = *message->file()->service(s);
            for (int m = 0; m < service.method_count(); ++m)
                out.insert(out.end(), service.name() == "KV" ? 8 : 1, service.method(m));
        }
    return out;
}

}  // namespace

const gp::MethodDescriptor& pick_method(Reader* in) {
    static const auto kMethods = all_methods();
    return *pick(kMethods, in);
}

std::string make_message(const gp::Descriptor& type, Reader* in) {
    return encode_message(type, in, 0);
}

}  // namespace fuzz
