// Named formats: Kubernetes' library. format.dns1123Label().validate(text) answers what is wrong.

#include "api/names.h"
#include "api/schema/cel/formats.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/opaque.h"

namespace api::cel {
namespace {

struct Named {
    std::string_view name;
    std::string (*wrong)(std::string_view text);  // "" for nothing
};

// What is before a generated end may end in a dash: that and what is before it count as a letter.
template <std::string (*Wrong)(std::string_view)>
std::string prefix(std::string_view text) {
    if (text.size() < 2 || !text.ends_with('-')) return Wrong(text);
    return Wrong(std::string(text.substr(0, text.size() - 2)) + "a");
}

template <const char* Name>
std::string known(std::string_view text) {
    return has_format(Name, text) ? "" : std::string("invalid ") + Name;
}
constexpr char kUri[] = "uri", kUuid[] = "uuid", kByte[] = "byte", kDate[] = "date",
               kDateTime[] = "datetime";

constexpr Named kFormats[] = {
    {"dns1123Label", bad_dns1123_label},
    {"dns1123Subdomain", bad_dns1123_subdomain},
    {"dns1035Label", bad_dns1035_label},
    {"qualifiedName", bad_qualified_name},
    {"dns1123LabelPrefix", prefix<bad_dns1123_label>},
    {"dns1123SubdomainPrefix", prefix<bad_dns1123_subdomain>},
    {"dns1035LabelPrefix", prefix<bad_dns1035_label>},
    {"labelValue", bad_label_value},
    {"uri", known<kUri>},
    {"uuid", known<kUuid>},
    {"byte", known<kByte>},
    {"date", known<kDate>},
    {"datetime", known<kDateTime>},
};

constexpr char kFormat[] = "kubernetes.NamedFormat";
using Format = Of<const Named*, kFormat>;

template <std::size_t I>
Value constant(Arguments) {
    return Format::make(&kFormats[I]);
}

Value named(Arguments args) {
    for (const auto& f : kFormats)
        if (f.name == args[0].text()) return Value::some(Format::make(&f));
    return Value::none();
}

Value validate(Arguments args) {
    std::string wrong = Format::get(args[0])->wrong(args[1].text());
    if (wrong.empty()) return Value::none();
    return Value::some(std::vector<Value>{Value(std::move(wrong))});
}

#define FORMAT(i, name) \
    { "format." name "(): kubernetes.NamedFormat", constant<i>, Cost::kConstant }

constexpr Function kFunctions[] = {
    FORMAT(0, "dns1123Label"),
    FORMAT(1, "dns1123Subdomain"),
    FORMAT(2, "dns1035Label"),
    FORMAT(3, "qualifiedName"),
    FORMAT(4, "dns1123LabelPrefix"),
    FORMAT(5, "dns1123SubdomainPrefix"),
    FORMAT(6, "dns1035LabelPrefix"),
    FORMAT(7, "labelValue"),
    FORMAT(8, "uri"),
    FORMAT(9, "uuid"),
    FORMAT(10, "byte"),
    FORMAT(11, "date"),
    FORMAT(12, "datetime"),
    {"format.named(string): optional_type(kubernetes.NamedFormat)", named},
    {"(kubernetes.NamedFormat).validate(string): optional_type(list(string))", validate},
};

}  // namespace

std::span<const Function> format_functions() {
    return kFunctions;
}

}  // namespace api::cel
