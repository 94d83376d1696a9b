// Server-side apply: configurations and managedFields come from clients.

#include <boost/json/parse.hpp>

#include "api/codec/json.h"
#include "api/scheme.h"
#include "base/check.h"
#include "api/schema/apply/apply.h"
#include "api/schema/apply/message_types.h"
#include "test/fuzz/target.h"

namespace fuzz {

namespace apply = api::apply;
namespace json = boost::json;

namespace {

class OneVersion final : public apply::Versions {
  public:
    explicit OneVersion(const apply::Type& type) : type_(type) {}
    const apply::Type* type(const std::string&) const override { return &type_; }
    base::Result<json::value> convert(const json::value& object, const std::string&,
                                      const std::string&) const override {
        return object;
    }

  private:
    const apply::Type& type_;
};

const apply::Type& type_at(std::uint8_t choice) {
    constexpr const char* kKinds[] = {"Pod", "Service", "ConfigMap"};
    const char* kind = kKinds[choice % std::size(kKinds)];
    return apply::type_of(api::find_kind("v1", kind)->prototype().GetDescriptor());
}

// What is read is written, and read again, as the same.
void read_fields(std::string_view text) {
    const auto read = apply::FieldSet::parse(text);
    if (!read) return;
    const auto again = apply::FieldSet::parse(read->to_json());
    CHECK(again && *again == *read, "{} is not read back", read->to_json());
    CHECK(read->union_with(*read) == *read && read->difference(*read).empty() &&
              read->intersection(*read) == *read,
          "{} is not itself", read->to_json());
}

}  // namespace

void run(std::string_view input) {
    Reader in(input);
    const apply::Type& type = type_at(in.byte());
    const OneVersion versions(type);
    json::value live;
    apply::Managers managers;
    while (!in.empty()) {
        const std::uint8_t choice = in.byte();
        const std::string_view text = in.piece();
        if (choice % 8 == 0) {
            read_fields(text);
            continue;
        }
        boost::system::error_code failed;
        const json::value config = json::parse(text, failed);
        if (failed || !config.is_object()) continue;
        apply::Request request{
            json::object(), live, config, nullptr, {std::string(1, 'a' + choice % 2), "v1", "", {}},
            choice % 4 < 2};
        auto applied = apply::apply(request, managers, versions);
        if (!applied) continue;
        // Who says the same again changes nothing.
        request.live = applied->object;
        const auto again = apply::apply(request, applied->managers, versions);
        CHECK(again && again->object == applied->object, "{} is not {}",
              again ? api::json_text(again->object) : again.error().message,
              api::json_text(applied->object));
        live = std::move(applied->object);
        managers = std::move(applied->managers);
    }
}

std::vector<std::string> seeds() {
    const auto step = [](char choice, std::string_view text) { return choice + piece(text); };
    return {
        '\0' + step(2, R"({"spec":{"containers":[{"name":"a","ports":[{"containerPort":80}]}]}})") +
            step(3, R"({"spec":{"containers":[{"name":"a","image":"i"},{"name":"b"}]}})") +
            step(2, R"({"metadata":{"finalizers":["a","b"],"labels":{"a":"b"}}})"),
        '\1' + step(1, R"({"spec":{"ports":[{"port":80},{"port":81,"protocol":"UDP"}]}})") +
            step(5, R"({"spec":{"ports":[{"port":80,"name":"x"}],"selector":{"a":"b"}}})") +
            step(1, R"({"spec":{"type":"NodePort"}})"),
        '\2' + step(8, R"({"f:data":{".":{},"f:a":{},"k:{\"a\":1}":{},"v:\"x\"":{},"i:2":{}}})") +
            step(1, R"({"data":{"a":"b"}})") + step(1, R"({"data":{"c":null}})"),
    };
}

}  // namespace fuzz
