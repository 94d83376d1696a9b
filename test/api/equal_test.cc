#include "api/codec/equal.h"

#include <google/protobuf/util/message_differencer.h>
#include <gtest/gtest.h>

#include "test/api/random_objects.h"

namespace api::codec {
namespace {

using google::protobuf::util::MessageDifferencer;

// Sets one in `rarity` singular fields to its zero value, or clears it.
void zero_some(Message* message, base::Random& random, std::uint64_t rarity, bool clears) {
    for (const FieldInfo& f : type_info(*message)) {
        if (f.repeated || f.map || !random.chance(1, rarity)) {
            if (f.message != nullptr && !f.map)
                f.for_each_message(message,
                                   [&](Message* part) { zero_some(part, random, rarity, clears); });
            continue;
        }
        f.reflection->ClearField(message, f.field);
        if (clears) continue;
        if (f.message != nullptr) f.reflection->MutableMessage(message, f.field);
        if (f.type == FieldDescriptor::TYPE_STRING) f.reflection->SetString(message, f.field, "");
        if (f.type == FieldDescriptor::TYPE_BOOL) f.reflection->SetBool(message, f.field, false);
        if (f.type == FieldDescriptor::TYPE_INT32) f.reflection->SetInt32(message, f.field, 0);
    }
}

TEST(Equivalence, AgreesWithProtobufsDifferencer) {
    base::Random random(1);
    std::map<std::pair<bool, bool>, int> outcomes;
    for (const auto& resource : all_resources()) {
        const auto full = api_test::full_object(resource);
        for (std::uint64_t seed = 0; seed < 6; ++seed) {
            const auto a = api_test::random_object(*full, random, 60);
            const auto b = clone(*a);
            // With the same seed, both lose the same values.
            base::Random for_a(seed);
            base::Random for_b(seed + (seed % 2));
            zero_some(a.get(), for_a, 8, true);
            zero_some(b.get(), for_b, 8, false);
            EXPECT_EQ(is_equal(*a, *b), MessageDifferencer::Equals(*a, *b)) << resource.kind;
            EXPECT_EQ(is_equivalent(*a, *b), MessageDifferencer::Equivalent(*a, *b))
                << resource.kind;
            ++outcomes[{is_equal(*a, *b), is_equivalent(*a, *b)}];
        }
    }
    EXPECT_GT((outcomes[{false, true}]), 50);
    EXPECT_GT((outcomes[{false, false}]), 50);
}

}  // namespace
}  // namespace api::codec
