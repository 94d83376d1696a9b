#include "api/schema/apply/message_types.h"

#include <algorithm>
#include <deque>
#include <unordered_map>

#include "api/codec/json.h"
#include "api/codec/types.h"
#include "api/proto/meta_v1.pb.h"
#include "api/proto/options.pb.h"
#include "api/scheme.h"
#include "api/v1.h"
#include "base/check.h"
#include "api/schema/apply/element.h"
#include "api/schema/apply/message_layout.h"

namespace api::apply {

using codec::FieldInfo;
using codec::Form;
using codec::TypeInfo;
using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

namespace {

// Types that are one thing wherever they stand, unless a field says otherwise (upstream:
// +structType=atomic on the type). The options have it for single fields of the same package only.
bool is_atomic_type(const Descriptor& d) {
    static constexpr std::string_view kNames[] = {
        "EvictionResponder", "LabelSelector",  "LocalObjectReference",      "NodeSelector",
        "ObjectReference",   "OwnerReference", "TypedLocalObjectReference", "Variable"};
    return std::find(std::begin(kNames), std::end(kNames), d.name()) != std::end(kNames);
}

// What an element of a list means that does not have the field, which is a key of the list.
std::string key_default(const TypeInfo& element, const std::string& name) {
    const auto slot = element.slots.find(name);
    CHECK(slot != element.slots.end() && slot->second.field != nullptr, "{} has no {}",
          element.descriptor->full_name(), name);
    const FieldInfo& f = *slot->second.field;
    const std::string_view type = element.descriptor->name();
    if (name == "protocol" && (type == "ContainerPort" || type == "ServicePort")) return R"("TCP")";
    const bool empty = (f.always && !f.pointer) || type == "LocalObjectReference";
    if (!empty) return "";
    return f.cpp_type == FieldDescriptor::CPPTYPE_STRING ? R"("")" : "0";
}

Type scalar(Type::Kind kind) {
    Type t;
    t.kind = kind;
    return t;
}
const Type kNumber = scalar(Type::Kind::kNumber);
const Type kString = scalar(Type::Kind::kString);
const Type kBoolean = scalar(Type::Kind::kBoolean);
const Type kScalar = scalar(Type::Kind::kScalar);

const Type& scalar_type(FieldDescriptor::CppType type) {
    return type == FieldDescriptor::CPPTYPE_STRING ? kString
           : type == FieldDescriptor::CPPTYPE_BOOL ? kBoolean
                                                   : kNumber;
}

// What only the server writes into metadata.
constexpr const char* kServersMetadata[] = {
    "name",       "namespace",         "selfLink",     "uid", "resourceVersion",
    "generation", "creationTimestamp", "managedFields"};

bool is_servers(const FieldDescriptor* f) {
    static const auto* fields = [] {
        auto* out = new std::vector<const FieldDescriptor*>();
        for (const char* name : kServersMetadata)
            out->push_back(meta::ObjectMeta::descriptor()->FindFieldByName(name));
        return out;
    }();
    return std::find(fields->begin(), fields->end(), f) != fields->end();
}

class MessageTypes {
  public:
    static const MessageTypes& all() {
        static const auto* types = new MessageTypes();
        return *types;
    }
    // Null when it is no part of a built-in object.
    const MessageType* find(const Descriptor* d) const {
        const auto it = granular_.find(d);
        return it == granular_.end() ? nullptr : &it->second;
    }
    // Of an object whose metadata is all that is known.
    const Type& other() const { return other_; }

  private:
    MessageTypes() {
        for (const auto& resource : all_resources())
            if (!resource.message_name.empty()) add(resource.prototype().GetDescriptor());
        const std::unique_ptr<Message> scale(new_message("k8s.io.api.autoscaling.v1.Scale"));
        add(scale->GetDescriptor());
        other_.kind = Type::Kind::kMap;
        other_.fields = {{"apiVersion", &kString},
                         {"kind", &kString},
                         {"metadata", &add(meta::ObjectMeta::descriptor()).type}};
        other_.element = &untyped();
    }

    MessageType& add(const Descriptor* d) {
        const auto [it, added] = granular_.try_emplace(d);
        if (added) fill(&it->second, codec::type_info(d));
        return it->second;
    }
    void fill(MessageType* out, const TypeInfo& info);
    Member member(const FieldInfo& f);
    const Type* field_type(const FieldInfo& f);
    const Type* value_type(const FieldInfo& f);
    const Type* object_type(const FieldInfo& f);
    const Type* keep(Type type) { return &others_.emplace_back(std::move(type)); }

    // References into it stay valid: messages hold themselves.
    std::unordered_map<const Descriptor*, MessageType> granular_;
    std::unordered_map<const Descriptor*, Type> atomic_;
    std::deque<Type> others_;
    Type other_;
};

void MessageTypes::fill(MessageType* out, const TypeInfo& info) {
    for (const FieldInfo& f : info) {
        if (f.inlined && f.message != nullptr) {
            for (Member member : add(f.message).members) {
                member.through.insert(member.through.begin(), &f);
                out->members.push_back(std::move(member));
            }
        } else if (!f.key.empty()) {
            out->members.push_back(member(f));
        }
    }
    std::sort(out->members.begin(), out->members.end(),
              [](const Member& a, const Member& b) { return a.field->name < b.field->name; });
    out->type.kind = Type::Kind::kMap;
    for (const Member& member : out->members)
        out->type.fields.push_back({member.field->name, member.type});
    if (info.type_meta)
        for (const char* name : {"apiVersion", "kind"})
            out->type.fields.push_back({name, &kString});
    out->type.sort_fields();
}

Member MessageTypes::member(const FieldInfo& f) {
    Member out;
    out.field = &f;
    out.opening = "\"f:" + f.name + "\":{";
    out.type = field_type(f);
    out.servers = is_servers(f.field);
    const bool many = f.map || f.repeated;
    const bool objects = f.message != nullptr && f.child().form == Form::kObject;
    if (out.type->atomic || (!many && !objects)) return out;
    out.kind = f.map        ? Member::Kind::kMap
               : f.repeated ? Member::Kind::kList
                            : Member::Kind::kObject;
    if (objects && !(many && out.type->element->atomic)) out.inner = &add(f.message);
    for (const auto& key : out.type->keys)
        out.keys.push_back({&f.child().slots.at(key.name), key.otherwise});
    std::sort(out.keys.begin(), out.keys.end(), [](const Member::Key& a, const Member::Key& b) {
        return a.slot->field->name < b.slot->field->name;
    });
    return out;
}

const Type* MessageTypes::field_type(const FieldInfo& f) {
    const auto& traits = f.field->options().GetExtension(coxswain::api::field);
    if (!f.map && !f.repeated) return value_type(f);
    Type out;
    out.kind = f.map ? Type::Kind::kMap : Type::Kind::kList;
    out.element = value_type(f);
    if (f.map) {
        out.atomic = traits.map_type() == "atomic";
        return keep(std::move(out));
    }
    out.atomic = traits.list_type() != "map" && traits.list_type() != "set";
    for (const auto& name : traits.list_map_key())
        out.keys.push_back({name, key_default(f.child(), name)});
    return keep(std::move(out));
}

const Type* MessageTypes::value_type(const FieldInfo& f) {
    if (f.message == nullptr) return &scalar_type(f.cpp_type);
    switch (f.child().form) {
        case Form::kObject:
            return object_type(f);
        case Form::kRawJson:
        case Form::kSchemaOrArray:
        case Form::kSchemaOrBool:
        case Form::kSchemaOrStringArray:
            return &untyped_atomic();
        case Form::kStringArray: {
            Type out;
            out.kind = Type::Kind::kList;
            out.atomic = true;
            out.element = &kString;
            return keep(std::move(out));
        }
        default:
            return &kScalar;
    }
}

const Type* MessageTypes::object_type(const FieldInfo& f) {
    const auto& said = f.field->options().GetExtension(coxswain::api::field).struct_type();
    const bool atomic = said.empty() ? is_atomic_type(*f.message) : said == "atomic";
    MessageType& granular = add(f.message);
    if (!atomic) return &granular.type;
    const auto [it, added] = atomic_.try_emplace(f.message);
    if (added) {
        it->second = granular.type;
        it->second.atomic = true;
    }
    return &it->second;
}

}  // namespace

const MessageType* message_type(const Descriptor* descriptor) {
    return MessageTypes::all().find(descriptor);
}

const Type& type_of(const Descriptor* descriptor) {
    const MessageType* found = message_type(descriptor);
    return found == nullptr ? MessageTypes::all().other() : found->type;
}

std::string key_of(const Message& element, const Member& list) {
    std::string out = "{";
    for (const auto& key : list.keys) {
        const Message* holder = &element;
        for (const auto* f : key.slot->through)
            holder = &f->nested(*holder);
        const std::size_t before = out.size();
        codec::append_json_field(&out, *holder, *key.slot->field);
        if (out.size() > before || key.otherwise.empty()) continue;
        if (before > 1) out.push_back(',');
        out.append(key.slot->field->key).append(key.otherwise);
    }
    out.push_back('}');
    return element_text(out);
}

const FieldSet& never_owned() {
    static const auto* set = [] {
        auto* out = new FieldSet();
        const PathElement metadata = field_element("metadata");
        for (const char* name : {"apiVersion", "kind"})
            out->insert({field_element(name)});
        out->insert({metadata});
        for (const char* name : kServersMetadata)
            out->insert({metadata, field_element(name)});
        return out;
    }();
    return *set;
}

}  // namespace api::apply
