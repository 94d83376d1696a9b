#include "api/codec/projection.h"

#include "api/codec/reader.h"
#include "api/codec/server_json.h"
#include "base/check.h"

namespace api {

void Projection::add(const std::vector<std::string>& path) {
    Projection* at = this;
    for (const std::string& name : path)
        at = &at->members_[name];
    at->is_whole_ = true;
}

Projection::Read Projection::read(std::string_view json) const {
    codec::Reader in(json, 2 * kMaxJsonDepth);
    CHECK(in.peek() == codec::Reader::Kind::kObject);
    Read out = read_object(json, &in);
    CHECK(in.at_end(), "{}", in.error());
    return out;
}

Projection::Read Projection::read_object(std::string_view json, codec::Reader* in) const {
    Read out;
    in->enter();
    std::string key;
    for (bool first = true; in->next_key(&key, &first);) {
        const auto member = members_.find(key);
        const bool is_selected = member != members_.end();
        const bool is_object = in->peek() == codec::Reader::Kind::kObject;
        const std::size_t begin = in->position();
        if (is_whole_ || (is_selected && (member->second.is_whole_ || !is_object))) {
            if (std::string_view text; in->skip(&text))
                out.fields[key] = parse_server_json(text).value_or(nullptr);
        } else if (is_selected) {
            out.fields[key] = member->second.read_object(json, in).fields;
        } else {
            in->skip();
        }
        if (key == "metadata") out.metadata = json.substr(begin, in->position() - begin);
    }
    return out;
}

}  // namespace api
