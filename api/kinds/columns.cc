#include "api/kinds/columns.h"

#include <boost/json/object.hpp>

#include "api/codec/json.h"

namespace kinds {

namespace {

struct Column {
    std::string_view kind;
    std::string_view name;
    std::string_view type;
    std::string_view format;
    int priority;
};
constexpr Column kColumns[] = {
#include "api/kinds/columns.inc"
};

boost::json::object definition(const Column& c) {
    return {{"name", c.name},
            {"type", c.type},
            {"format", c.format},
            {"description", ""},
            {"priority", c.priority}};
}

}  // namespace

boost::json::array built_in_columns(std::string_view kind) {
    boost::json::array out;
    for (const auto& c : kColumns)
        if (c.kind == kind) out.push_back(definition(c));
    return out;
}

boost::json::array plain_columns() {
    return {definition({"", "Name", "string", "name", 0}),
            definition({"", "Created At", "date", "", 0})};
}

Cells plain_cells(const api::Message& object) {
    const auto& m = api::meta_of(object);
    Cells out{m.name()};
    out.push_back(api::to_value(m.creationtimestamp()));
    return out;
}

}  // namespace kinds
