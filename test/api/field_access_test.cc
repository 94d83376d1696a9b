// FieldAccess depends on protobuf's memory layout, so Reflection checks it on every field of the
// API.

#include "api/codec/field_access.h"

#include <gtest/gtest.h>

#include "api/codec/canonical.h"
#include "api/codec/equal.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "test/api/all_messages.h"

namespace api_test {
namespace {

using api::codec::FieldInfo;

void expect_single_as_reflected(const Message& m, const FieldInfo& f) {
    const auto& r = *m.GetReflection();
    EXPECT_EQ(f.is_set(m), r.HasField(m, f.field));
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            EXPECT_EQ(&f.nested(m), &r.GetMessage(m, f.field));
            break;
        case FieldDescriptor::CPPTYPE_STRING:
            EXPECT_EQ(f.text(m), r.GetString(m, f.field));
            break;
        case FieldDescriptor::CPPTYPE_BOOL:
            EXPECT_EQ(f.number<bool>(m), r.GetBool(m, f.field));
            break;
        case FieldDescriptor::CPPTYPE_INT32:
            EXPECT_EQ(f.number<std::int32_t>(m), r.GetInt32(m, f.field));
            break;
        case FieldDescriptor::CPPTYPE_INT64:
            EXPECT_EQ(f.number<std::int64_t>(m), r.GetInt64(m, f.field));
            break;
        default:
            EXPECT_EQ(f.number<double>(m), r.GetDouble(m, f.field));
    }
}

// Reflection shows a map as a list of entries, in no order.
void expect_map_as_reflected(const Message& m, const FieldInfo& f) {
    std::map<std::string, std::string> sorted;
    for (const Message& entry : m.GetReflection()->GetRepeatedFieldRef<Message>(m, f.field)) {
        const auto& r = *entry.GetReflection();
        const auto* const value = entry.GetDescriptor()->map_value();
        sorted[r.GetString(entry, entry.GetDescriptor()->map_key())] =
            f.message != nullptr ? r.GetMessage(entry, value).DebugString()
                                 : r.GetString(entry, value);
    }
    using Pairs = std::vector<std::pair<std::string, std::string>>;
    Pairs found;
    for (const auto& [key, text, message] : f.entries(m))
        found.emplace_back(key, message != nullptr ? message->DebugString() : std::string(text));
    EXPECT_EQ(found, Pairs(sorted.begin(), sorted.end()));
}

void expect_as_reflected(const Message& m) {
    const auto& r = *m.GetReflection();
    for (const FieldInfo& f : api::codec::type_info(m)) {
        SCOPED_TRACE(f.field->full_name());
        if (!f.map && !f.repeated) {
            expect_single_as_reflected(m, f);
            continue;
        }
        ASSERT_EQ(f.size(m), r.FieldSize(m, f.field));
        EXPECT_EQ(f.is_set(m), f.size(m) > 0);
        if (f.map) expect_map_as_reflected(m, f);
        if (f.map || !f.is_set(m)) continue;
        if (f.message != nullptr) {
            EXPECT_EQ(&f.messages(m)[0], &r.GetRepeatedMessage(m, f.field, 0));
        } else if (f.cpp_type == FieldDescriptor::CPPTYPE_STRING) {
            EXPECT_EQ(f.texts(m)[0], r.GetRepeatedString(m, f.field, 0));
        }
    }
    EXPECT_EQ(api::codec::is_empty(m, api::codec::type_info(m)), m.ByteSizeLong() == 0);
}

TEST(FieldAccess, ReadsEveryFieldAsReflectionDoes) {
    for (const Descriptor* type : all_messages()) {
        google::protobuf::Arena arena;
        Message* const m = api::codec::prototype_of(*type).New(&arena);
        expect_as_reflected(*m);
        fill(m, 1);
        expect_as_reflected(*m);
        // It keeps its strings and nested messages for reuse.
        m->Clear();
        expect_as_reflected(*m);
    }
}

TEST(FieldAccess, ClearingOneFieldMakesOnlyThatFieldDiffer) {
    for (const Descriptor* type : all_messages()) {
        const auto whole = make(type);
        fill(whole.get(), 1);
        const auto& fields = api::codec::type_info(type);
        for (const FieldInfo& cleared : fields) {
            const auto other = make(type);
            other->MergeFrom(*whole);
            other->GetReflection()->ClearField(other.get(), cleared.field);
            for (const FieldInfo& f : fields)
                ASSERT_EQ(api::codec::is_equal(*whole, *other, f),
                          &f != &cleared || !f.is_set(*whole))
                    << f.field->full_name() << " without " << cleared.name;
        }
    }
}

TEST(FieldAccess, MapsDifferByKeyOrByValue) {
    const auto check = [](auto object, auto map_in, auto change_value) {
        (*map_in(object))["a"];
        auto other = object;
        EXPECT_TRUE(api::codec::is_equal(object, other));
        change_value((*map_in(other))["a"]);
        EXPECT_FALSE(api::codec::is_equal(object, other));
        map_in(other)->clear();
        (*map_in(other))["b"];
        EXPECT_FALSE(api::codec::is_equal(object, other));
    };
    check(
        k8s::io::api::core::v1::PodSpec(), [](auto& spec) { return spec.mutable_nodeselector(); },
        [](auto& text) { text = "x"; });
    check(
        k8s::io::api::core::v1::PodSpec(), [](auto& spec) { return spec.mutable_overhead(); },
        [](auto& quantity) { quantity.set_string("1"); });
    check(
        k8s::io::api::resource::v1::Device(),
        [](auto& device) { return device.mutable_attributes(); },
        [](auto& attribute) { attribute.set_version("1.0.0"); });
}

}  // namespace
}  // namespace api_test
