#include "test/cluster_sim/mutate.h"

#include <google/protobuf/text_format.h>

#include <set>

#include "api/proto/options.pb.h"
#include "api/quantity.h"

namespace cluster_sim {
namespace {

using Field = google::protobuf::FieldDescriptor;

constexpr int kMaxDepth = 10;

std::string any_of(std::initializer_list<const char*> values, base::Random* random) {
    return values.begin()[random->below(values.size())];
}

// In protobuf's text format; "" for a message that has to be filled field by field.
std::string random_value(const Field& field, base::Random* random) {
    // Large values of these only make a story slow.
    static const std::set<std::string> kPodCounts = {
        "replicas",    "maxReplicas", "completions",         "backoffLimit",
        "parallelism", "minReplicas", "backoffLimitPerIndex"};
    if (kPodCounts.contains(std::string(field.name()))) return any_of({"0", "1", "5"}, random);
    switch (field.cpp_type()) {
        case Field::CPPTYPE_BOOL:
            return any_of({"true", "false"}, random);
        case Field::CPPTYPE_INT64:
            return any_of({"-1", "0", "1", "30", "2147483647", "9223372036854775807"}, random);
        case Field::CPPTYPE_STRING:
            return any_of({"''", "'a'", "'a'", "'b'", "'app'", "'n1'", "'example.com/a'", "'/a'",
                           "'Exists'", "'Always'", "'Never'", "'None'", "'192.0.2.1'"},
                          random);
        case Field::CPPTYPE_MESSAGE:
            if (field.message_type()->name() == "Quantity")
                return "{string: '" + any_of({"0", "1m", "1", "1Gi", "9E"}, random) + "'}";
            if (field.message_type()->name() == "IntOrString")
                return any_of({"{type: 0 intVal: 0}", "{type: 0 intVal: 2147483647}",
                               "{type: 1 strVal: '100%'}", "{type: 1 strVal: 'a'}"},
                              random);
            return "";
        default:
            return any_of({"-1", "0", "1", "2", "30", "2147483647"}, random);
    }
}

std::string mutate_message(api::Message* message, int depth, base::Random* random);

std::string set_field(api::Message* message, const Field* field, int depth, base::Random* random) {
    if (const auto value = random_value(*field, random); !value.empty()) {
        CHECK(google::protobuf::TextFormat::ParseFieldValueFromString(value, field, message));
        return std::string(field->name()) + " = " + value;
    }
    const auto* reflection = message->GetReflection();
    // The order of a map's entries does not follow from the seed, so maps only grow.
    const int size =
        field->is_repeated() && !field->is_map() ? reflection->FieldSize(*message, field) : 0;
    auto* inner = !field->is_repeated() ? reflection->MutableMessage(message, field)
                  : size > 0 && random->chance(3, 4)
                      ? reflection->MutableRepeatedMessage(message, field, size - 1)
                      : reflection->AddMessage(message, field);
    if (inner->ByteSizeLong() == 0 || field->is_map())
        for (int i = 0; i < inner->GetDescriptor()->field_count() && depth < kMaxDepth; ++i)
            if (const auto* other = inner->GetDescriptor()->field(i);
                field->is_map() || other->name() == "name" ||
                other->options().GetExtension(coxswain::api::field).required())
                set_field(inner, other, depth + 1, random);
    return std::string(field->name()) + "." + mutate_message(inner, depth + 1, random);
}

std::string mutate_message(api::Message* message, int depth, base::Random* random) {
    std::vector<const Field*> fields;
    for (int i = 0; i < message->GetDescriptor()->field_count(); ++i) {
        const auto* field = message->GetDescriptor()->field(i);
        if (field->name() != "metadata" && field->name() != "status") fields.push_back(field);
    }
    if (fields.empty() || depth > kMaxDepth) return "{}";
    const auto* field = fields[random->below(fields.size())];
    if (depth == 0 || random->chance(9, 10)) return set_field(message, field, depth, random);
    message->GetReflection()->ClearField(message, field);
    return std::string(field->name()) + " = null";
}

}  // namespace

std::string mutate(api::Message* object, base::Random* random) {
    return mutate_message(object, 0, random);
}

}  // namespace cluster_sim
