#include "api/kinds/object_type.h"

#include "api/codec/types.h"
#include "api/proto/meta_v1.pb.h"
#include "api/schema/custom_resource.h"
#include "api/schema/structural/node.h"

namespace kinds {

namespace cel = api::cel;
namespace codec = api::codec;
using google::protobuf::FieldDescriptor;
using Kind = cel::Type::Kind;

namespace {

// Of messages as their JSON is.
class MessageTypes {
  public:
    cel::TypePtr of(const codec::Descriptor* d) {
        switch (codec::type_info(d).form) {
            case codec::Form::kObject:
                return object(d);
            case codec::Form::kTime:
            case codec::Form::kMicroTime:
                return cel::make_type(Kind::kTimestamp);
            case codec::Form::kQuantity:
            case codec::Form::kDuration:
                return cel::make_type(Kind::kString);
            default:
                return cel::make_type(Kind::kDyn);
        }
    }

  private:
    cel::TypePtr object(const codec::Descriptor* d) {
        // Schemas hold themselves.
        if (std::ranges::find(within_, d) != within_.end()) return cel::make_type(Kind::kDyn);
        within_.push_back(d);
        cel::Type out{.kind = Kind::kObject};
        add_fields(codec::type_info(d), &out);
        within_.pop_back();
        return std::make_shared<const cel::Type>(std::move(out));
    }

    void add_fields(const codec::TypeInfo& info, cel::Type* out) {
        if (info.type_meta)
            for (const char* name : {"apiVersion", "kind"})
                out->fields[name] = {name, cel::make_type(Kind::kString)};
        for (const auto& field : info) {
            if (field.inlined)
                add_fields(field.child(), out);
            else if (const auto name = cel::escape_name(field.name); !name.empty())
                out->fields[name] = {field.name, of(field)};
        }
    }

    cel::TypePtr of(const codec::FieldInfo& field) {
        const cel::TypePtr one = field.message != nullptr ? of(field.message) : scalar(field);
        if (field.map) return cel::map_of(cel::make_type(Kind::kString), one);
        return field.repeated ? cel::list_of(one) : one;
    }

    static cel::TypePtr scalar(const codec::FieldInfo& field) {
        switch (field.cpp_type) {
            case FieldDescriptor::CPPTYPE_BOOL:
                return cel::make_type(Kind::kBool);
            case FieldDescriptor::CPPTYPE_STRING:
                return cel::make_type(field.type == FieldDescriptor::TYPE_BYTES ? Kind::kBytes
                                                                                : Kind::kString);
            case FieldDescriptor::CPPTYPE_FLOAT:
            case FieldDescriptor::CPPTYPE_DOUBLE:
                return cel::make_type(Kind::kDouble);
            default:
                return cel::make_type(Kind::kInt);
        }
    }

    std::vector<const codec::Descriptor*> within_;
};

}  // namespace

cel::TypePtr custom_type(const api::CustomResource& custom) {
    const auto& known = custom.schema().root().rule_type;
    if (known == nullptr || known->kind != Kind::kObject) return cel::make_type(Kind::kDyn);
    cel::Type out = *known;
    out.fields["metadata"] = {"metadata", MessageTypes().of(api::meta::ObjectMeta::descriptor())};
    return std::make_shared<const cel::Type>(std::move(out));
}

cel::TypePtr message_type(const codec::Descriptor* message) {
    return MessageTypes().of(message);
}

}  // namespace kinds
