// The fields of new objects. Most writes of a busy cluster make something, so this writes FieldsV1
// from the message at once.

#include <algorithm>

#include "api/codec/canonical.h"
#include "api/codec/json.h"
#include "api/codec/reader.h"
#include "api/schema/apply/element.h"
#include "api/schema/apply/message_layout.h"
#include "api/schema/apply/message_types.h"

namespace api::apply {

using codec::FieldInfo;
using google::protobuf::Message;

namespace {

// Of what is no pointer: whether it says anything.
bool has_value(const Message& holder, const FieldInfo& f) {
    return f.is_set(holder) && !codec::is_zero_field(holder, f);
}

// Each function answers whether there is something to own, and writes what stands below it.
// `fresh`: nothing was there before; else what an empty object shows was.
class Writer {
  public:
    Writer(std::string* out, std::string_view left_out) : out_(*out), left_out_(left_out) {}

    bool object(const Message& object, const MessageType& type, bool fresh);

  private:
    bool value(const Message& holder, const Member& m, bool fresh);
    bool whole(const Message& holder, const Member& m, bool fresh) const;
    bool nested(const Message& holder, const Member& m, bool fresh);
    void list(const Message& holder, const Member& m);
    void map(const Message& holder, const Member& m);
    // An element that is new itself, whatever is in it.
    void element(char letter, std::string_view text, const Message* object, const Member& m);

    void open(const Member& m) {
        if (out_.back() != '{') out_.push_back(',');
        out_.append(m.opening);
    }
    void open(char letter, std::string_view text) {
        if (out_.back() != '{') out_.push_back(',');
        codec::append_json_string(&out_, std::string{letter, ':'}.append(text));
        out_.append(":{");
    }
    // "." where something stands below, too: otherwise the element's own {} says it.
    template <class Write>
    void with_self(Write write) {
        constexpr std::string_view kSelf = R"(".":{})";
        const std::size_t at = out_.size();
        out_.append(kSelf);
        write();
        if (out_.size() == at + kSelf.size()) out_.resize(at);
    }

    // Of the object that is written next: not everything of a whole one counts.
    enum class Part { kObject, kMetadata, kOther };

    std::string& out_;
    const std::string_view left_out_;
    Part part_ = Part::kObject;
};

bool Writer::object(const Message& object, const MessageType& type, bool fresh) {
    const std::size_t before = out_.size();
    const Part part = part_;
    for (const Member& m : type.members) {
        const std::string& name = m.field->name;
        if (part == Part::kMetadata && m.servers) continue;
        if (part == Part::kObject && name == left_out_) continue;
        part_ = part == Part::kObject && name == "metadata" ? Part::kMetadata : Part::kOther;
        const Message& holder = m.holder(object);
        if (!m.field->is_set(holder) && !(fresh && m.field->always)) continue;
        const std::size_t at = out_.size();
        open(m);
        if (value(holder, m, fresh))
            out_.push_back('}');
        else
            out_.resize(at);
    }
    return out_.size() > before;
}

bool Writer::value(const Message& holder, const Member& m, bool fresh) {
    const FieldInfo& f = *m.field;
    if (m.kind == Member::Kind::kWhole) return whole(holder, m, fresh);
    if (m.kind == Member::Kind::kObject) return nested(holder, m, fresh);
    if (!m.field->is_set(holder)) return fresh && f.always;
    const auto write = [&] { f.map ? map(holder, m) : list(holder, m); };
    if (fresh || !f.always)
        with_self(write);
    else
        write();
    return true;
}

bool Writer::whole(const Message& holder, const Member& m, bool fresh) const {
    const FieldInfo& f = *m.field;
    if (fresh && f.always) return true;
    return f.map || f.repeated || f.pointer ? m.field->is_set(holder) : has_value(holder, f);
}

bool Writer::nested(const Message& holder, const Member& m, bool fresh) {
    const FieldInfo& f = *m.field;
    if (f.pointer && !f.is_set(holder)) return fresh && f.always;
    if (!f.pointer && !f.always && !has_value(holder, f)) return false;
    const Message& sub = f.nested(holder);
    if (f.always && !fresh) {
        // It was there: as an empty object, or as null.
        const bool any = object(sub, *m.inner, f.pointer);
        return any || f.pointer;
    }
    with_self([&] { object(sub, *m.inner, true); });
    return true;
}

void Writer::element(char letter, std::string_view text, const Message* element_object,
                     const Member& m) {
    open(letter, text);
    if (element_object != nullptr && m.inner != nullptr)
        with_self([&] { object(*element_object, *m.inner, true); });
    out_.push_back('}');
}

void Writer::list(const Message& holder, const Member& m) {
    const FieldInfo& f = *m.field;
    struct Entry {
        PathElement element;
        const Message* object;
    };
    std::vector<Entry> entries;
    for (int i = 0, n = f.size(holder); i < n; ++i) {
        if (f.message != nullptr) {
            const Message& item = f.messages(holder)[i];
            entries.push_back({{PathElement::Kind::kKey, key_of(item, m)}, &item});
        } else {
            std::string json;
            codec::append_json_string(&json, f.reflection->GetRepeatedString(holder, f.field, i));
            entries.push_back(
                {{PathElement::Kind::kValue, element_text(std::move(json))}, nullptr});
        }
    }
    std::stable_sort(entries.begin(), entries.end(),
                     [](const Entry& a, const Entry& b) { return a.element < b.element; });
    for (auto entry = entries.begin(); entry != entries.end();) {
        const auto next = std::find_if(entry, entries.end(), [&](const Entry& other) {
            return other.element != entry->element;
        });
        // Those that cannot be told apart are one thing.
        element(f.message != nullptr ? 'k' : 'v', entry->element.text,
                next - entry == 1 ? entry->object : nullptr, m);
        entry = next;
    }
}

void Writer::map(const Message& holder, const Member& m) {
    for (const codec::MapEntry& entry : m.field->entries(holder))
        element('f', entry.key, entry.message, m);
}

}  // namespace

std::string fields_of_new(const Message& object, std::string_view left_out) {
    const MessageType* type = message_type(object.GetDescriptor());
    if (type == nullptr) {
        const std::unique_ptr<Message> nothing(object.New());
        FieldSet fields = compare(*nothing, object).changed();
        fields.cut(field_element(left_out));
        return fields.to_json();
    }
    std::string out = "{";
    Writer(&out, left_out).object(object, *type, false);
    out.push_back('}');
    return out;
}

}  // namespace api::apply
