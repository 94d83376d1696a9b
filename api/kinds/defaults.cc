#include "api/kinds/defaults.h"

#include <charconv>
#include <vector>

#include "api/codec/canonical.h"
#include "api/codec/types.h"
#include "api/proto/quantity.pb.h"
#include "api/quantity.h"
#include "api/v1.h"
#include "base/check.h"
#include "api/kinds/gated.h"
#include "api/kinds/groups.h"

namespace kinds {
namespace {

namespace codec = api::codec;
using api::Message;
using codec::FieldDescriptor;
using codec::FieldInfo;
using codec::TypeInfo;

// What there is to do in a message of a type.
struct Plan {
    struct Constant {
        const FieldInfo* field;
        std::string_view text;
        std::int64_t number = 0;
    };
    struct Inner {
        const FieldInfo* field;
        const Plan* plan;
    };
    std::vector<void (*)(Message*)> completions;
    std::vector<Constant> constants;
    std::vector<const FieldInfo*> resource_lists;
    std::vector<Inner> inner;
    // Whether a message that has nothing gets something.
    bool fills_empty = false;

    bool empty() const {
        return completions.empty() && constants.empty() && resource_lists.empty() && inner.empty();
    }
};

std::string_view short_name(std::string_view full_name) {
    constexpr std::string_view kPackage = "k8s.io.api.";
    std::string_view out = full_name;
    if (out.starts_with(kPackage)) out.remove_prefix(kPackage.size());
    return out;
}

const FieldInfo& field_named(const TypeInfo& info, std::string_view name) {
    for (const auto& f : info)
        if (f.field->name() == name) return f;
    CHECK(false, "{} has no {}", info.descriptor->full_name(), name);
}

Plan::Constant constant(const TypeInfo& info, const Constant& c) {
    Plan::Constant out{&field_named(info, c.field), c.value};
    std::from_chars(c.value.data(), c.value.data() + c.value.size(), out.number);
    return out;
}

const Plan& plan_of(const codec::Descriptor* d);
void apply(Message* m, const Plan& plan);

std::unique_ptr<const Plan> make_plan(const codec::Descriptor* d) {
    auto plan = std::make_unique<Plan>();
    const TypeInfo& info = codec::type_info(d);
    if (info.form != codec::Form::kObject) return plan;
    const auto type = short_name(d->full_name());
    for (const auto& group : groups()) {
        for (const auto& row : group.rows) {
            for (const auto& c : row.rules.defaults.completions)
                if (c.type == type) plan->completions.push_back(c.complete);
            for (const auto& c : row.rules.defaults.constants)
                if (c.type == type && !is_gated_off(field_named(info, c.field).field->full_name()))
                    plan->constants.push_back(constant(info, c));
        }
    }
    // Schemas hold themselves, and have no defaults.
    if (d->name() == "JSONSchemaProps") return plan;
    for (const auto& f : info) {
        if (f.message == nullptr) continue;
        // Other groups keep finer amounts.
        if (f.map && f.message == api::resource::Quantity::descriptor() &&
            type.starts_with("core."))
            plan->resource_lists.push_back(&f);
        else if (!f.map && !plan_of(f.message).empty())
            plan->inner.push_back({&f, &plan_of(f.message)});
    }
    if (plan->empty()) return plan;
    const std::unique_ptr<Message> empty(api::new_message(d->full_name()));
    apply(empty.get(), *plan);
    plan->fills_empty = empty->ByteSizeLong() > 0;
    return plan;
}

const Plan& plan_of(const codec::Descriptor* d) {
    static codec::PerType<Plan> plans;
    return plans.get(d, make_plan);
}

bool is_unset(const Message& m, const FieldInfo& f) {
    if (!f.is_set(m)) return true;
    return !f.repeated && !f.pointer && f.message == nullptr &&
           f.cpp_type != FieldDescriptor::CPPTYPE_BOOL && codec::is_zero_field(m, f);
}

void set_constant(Message* m, const Plan::Constant& c) {
    const auto& r = *c.field->reflection;
    const FieldDescriptor* f = c.field->field;
    switch (c.field->cpp_type) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            r.MutableMessage(m, f);
            return;
        case FieldDescriptor::CPPTYPE_STRING:
            if (c.field->repeated)
                r.AddString(m, f, std::string(c.text));
            else
                r.SetString(m, f, std::string(c.text));
            return;
        case FieldDescriptor::CPPTYPE_BOOL:
            r.SetBool(m, f, c.text == "true");
            return;
        case FieldDescriptor::CPPTYPE_INT32:
            r.SetInt32(m, f, static_cast<std::int32_t>(c.number));
            return;
        case FieldDescriptor::CPPTYPE_INT64:
            r.SetInt64(m, f, c.number);
            return;
        default:
            CHECK(false, "{}: no default of this type", f->full_name());
    }
}

// Amounts are kept to a thousandth; only those with a smaller suffix can be finer.
void round_up(Message* quantity) {
    auto& value = static_cast<api::resource::Quantity&>(*quantity);
    const std::string& text = value.string();
    if (text.ends_with('n') || text.ends_with('u') || text.find("e-") != std::string::npos)
        value.set_string(api::Quantity::from(value).rounded_up_to_milli().to_string());
}

void apply(Message* m, const Plan& plan) {
    for (const auto complete : plan.completions)
        complete(m);
    for (const auto& c : plan.constants)
        if (is_unset(*m, *c.field)) set_constant(m, c);
    for (const auto* f : plan.resource_lists)
        f->for_each_message(m, round_up);
    for (const Plan::Inner& inner : plan.inner) {
        const FieldInfo& f = *inner.field;
        // A struct that is not a pointer is always there.
        if (!f.repeated && !f.pointer && !f.inlined && inner.plan->fills_empty && !f.is_set(*m))
            f.reflection->MutableMessage(m, f.field);
        f.for_each_message(m, [&](Message* part) { apply(part, *inner.plan); });
    }
}

}  // namespace

void set_defaults(api::Message* object) {
    apply(object, plan_of(codec::type_info(*object).descriptor));
}

}  // namespace kinds
