#include "api/shared_spec.h"

#include <google/protobuf/arena.h>
#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <mutex>

#include "api/codec/types.h"
#include "api/codec/wire.h"
#include "api/util.h"
#include "base/crc32c.h"
#include "base/shared_cache.h"

namespace api {
namespace {

using google::protobuf::Arena;

constexpr std::size_t kRecentSpecBytes = 4 << 20;
// A smaller spec is decoded faster than it is looked up, and a larger one would evict all others.
constexpr std::size_t kSmallestSharedSpec = 128;
constexpr std::size_t kLargestSharedSpec = 64 << 10;

struct SpecJson {
    std::once_flag once;
    std::string text;
};

// The deleter of a message in an arena. Such a message never destroys its fields, so they may point
// into another one.
struct ArenaOwner {
    explicit ArenaOwner(std::size_t bytes) : encoded_bytes(bytes) {
        google::protobuf::ArenaOptions options;
        options.max_block_size = 2048;
        options.start_block_size = std::clamp<std::size_t>(4 * bytes, 512, options.max_block_size);
        arena = std::make_unique<Arena>(options);
    }
    // A weak pointer keeps the deleter alive.
    void operator()(const Message* /*message*/) {
        arena.reset();
        lender.reset();
    }

    std::unique_ptr<Arena> arena;
    ObjectPtr lender;
    std::size_t encoded_bytes;  // stands for the contents of strings, which are not in the arena
    SpecJson* json = nullptr;   // in the arena of a shared spec
};

// The deleter of a message on the heap that may point to the spec of `lender`.
struct Borrower {
    void operator()(Message* message) const {
        return_spec(*lender, message);
        delete message;
        CHECK(!checksum || checksum == base::crc32c(stable_bytes(*lender)),
              "a shared spec of a {} was changed", lender->GetTypeName());
    }

    ObjectPtr lender;
    std::optional<std::uint32_t> checksum;
};

bool merge_bytes(std::string_view bytes, Message* out) {
    using google::protobuf::io::CodedInputStream;
    CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                        static_cast<int>(bytes.size()));
    // A stored object may use all of the default limit.
    in.SetRecursionLimit(2 * CodedInputStream::GetDefaultRecursionLimit());
    return out->MergePartialFromCodedStream(&in) && in.ConsumedEntireMessage();
}

ObjectPtr decode_alone(const Message& prototype, std::string_view bytes) {
    ArenaOwner owner(bytes.size());
    Message* const out = prototype.New(owner.arena.get());
    return merge_bytes(bytes, out) ? ObjectPtr(out, std::move(owner)) : nullptr;
}

ObjectPtr decode_spec(const Message& prototype, std::string_view bytes) {
    using Decoded = std::pair<std::string, ObjectPtr>;
    // By checksum, which is several times faster than hashing the bytes.
    static const auto& recent =
        *new base::SharedCache<std::shared_ptr<const Decoded>>(kRecentSpecBytes);
    std::string key = std::to_string(base::crc32c(bytes));
    if (const auto known = recent.find(key); known && (*known)->first == bytes)
        if (const Message& spec = *(*known)->second; typeid(spec) == typeid(prototype))
            return (*known)->second;
    ObjectPtr out = decode_alone(prototype, bytes);
    if (!out) return nullptr;
    auto* const owner = std::get_deleter<ArenaOwner>(out);
    owner->json = Arena::Create<SpecJson>(owner->arena.get());
    // The bytes, and about twice as many if the JSON is made.
    recent.put(std::move(key), std::make_shared<Decoded>(bytes, out),
               3 * bytes.size() + decoded_bytes(out));
    return out;
}

const codec::FieldInfo* spec_access(const codec::TypeInfo& type) {
    const auto* out =
        std::ranges::find(type, kSpecNumber, [](const auto& one) { return one.field->number(); });
    return out != type.end() && out->name == std::string_view("spec") ? out : nullptr;
}

void point_to(const Message& part, const codec::FieldInfo& field, Message* object) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): nobody writes through it
    auto* const shared = const_cast<Message*>(&part);
    field.reflection->UnsafeArenaSetAllocatedMessage(object, shared, field.field);
}

}  // namespace

const google::protobuf::FieldDescriptor* spec_field(const google::protobuf::Descriptor& type) {
    const auto* access = spec_access(codec::type_info(&type));
    return access == nullptr ? nullptr : access->field;
}

ObjectPtr decode_shared(const Message& prototype, std::string_view message) {
    const codec::FieldInfo* const field = spec_access(codec::type_info(prototype));
    std::string_view after = message;
    wire::Field spec;
    if (field == nullptr || !wire::take_field(&after, &spec))
        return decode_alone(prototype, message);
    const std::string_view before = message.substr(0, message.size() - after.size());
    if (!wire::take_field(&after, &spec) || spec.number != kSpecNumber ||
        spec.bytes.size() < kSmallestSharedSpec || spec.bytes.size() > kLargestSharedSpec)
        return decode_alone(prototype, message);

    ArenaOwner owner(before.size() + after.size());
    owner.lender = decode_spec(field->nested(prototype), spec.bytes);
    Message* const out = prototype.New(owner.arena.get());
    if (!owner.lender || !merge_bytes(before, out) || !merge_bytes(after, out)) return nullptr;
    if (field->is_set(*out)) return decode_alone(prototype, message);  // a spec in two parts
    point_to(*owner.lender, *field, out);
    return {out, std::move(owner)};
}

std::size_t decoded_bytes(const ObjectPtr& object) {
    const auto* owner = std::get_deleter<ArenaOwner>(object);
    if (owner == nullptr) return object->SpaceUsedLong();
    return owner->arena->SpaceAllocated() + owner->encoded_bytes +
           (owner->lender ? decoded_bytes(owner->lender) : 0);
}

std::string to_shared_json(const ObjectPtr& object, const TypeMeta& type) {
    const auto* const borrower = std::get_deleter<Borrower>(object);
    const ObjectPtr& decoded = borrower != nullptr ? borrower->lender : object;
    const auto* const owner = std::get_deleter<ArenaOwner>(decoded);
    const auto* const of_spec =
        owner != nullptr ? std::get_deleter<ArenaOwner>(owner->lender) : nullptr;
    if (of_spec == nullptr || of_spec->json == nullptr) return to_json(*object, type);
    SpecJson& json = *of_spec->json;
    std::call_once(json.once, [&] { json.text = to_json(*owner->lender); });
    return to_json_with(*object, type, {.part = owner->lender.get(), .text = json.text});
}

bool shares_spec(const Message& a, const Message& b) {
    if (typeid(a) != typeid(b)) return false;
    const auto* field = spec_access(codec::type_info(a));
    return field != nullptr && field->is_set(a) && &field->nested(a) == &field->nested(b);
}

ObjectPtr without_spec(const ObjectPtr& object) {
    ArenaOwner owner(0);
    owner.lender = object;
    Message* const out = object->New(owner.arena.get());
    for (const codec::FieldInfo& field : codec::type_info(*object)) {
        CHECK(field.message != nullptr && !field.repeated && !field.map);
        if (field.field->number() != kSpecNumber && field.is_set(*object))
            point_to(field.nested(*object), field, out);
    }
    return {out, std::move(owner)};
}

std::shared_ptr<Message> with_spec_of(const ObjectPtr& lender, std::unique_ptr<Message> object) {
    const auto* field = spec_access(codec::type_info(*object));
    CHECK(field != nullptr && field->is_set(*lender));
    point_to(field->nested(*lender), *field, object.get());
    // A check costs more than the loan saves. A prime period also samples a periodic load.
    constexpr unsigned kLoansPerCheck = 127;
    thread_local unsigned loans = 0;
    Borrower borrower{lender};
    if (loans++ % kLoansPerCheck == 0) borrower.checksum = base::crc32c(stable_bytes(*lender));
    return {object.release(), std::move(borrower)};
}

void return_spec(const Message& lender, Message* object) {
    if (!shares_spec(*object, lender)) return;
    const auto* field = spec_access(codec::type_info(*object));
    (void)field->reflection->UnsafeArenaReleaseMessage(object, field->field);
}

void unshare_spec(const Message& lender, Message* object) {
    if (!shares_spec(*object, lender)) return;
    return_spec(lender, object);
    const auto* field = spec_access(codec::type_info(*object));
    field->reflection->MutableMessage(object, field->field)->MergeFrom(field->nested(lender));
}

}  // namespace api
