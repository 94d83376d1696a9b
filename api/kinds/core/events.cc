// Events, in the form in which those of both API groups are stored.

#include "api/names.h"
#include "api/proto/core_v1_event.pb.h"
#include "base/ascii.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/core.h"

namespace kinds {

using api::core::Event;

namespace {

// Events of an object stand beside it; where it has no namespace, in one that is always there.
void check_namespace(const Event& event, bool is_new, const Place& at) {
    const std::string& about = event.involvedobject().namespace_();
    const std::string& ns = event.metadata().namespace_();
    const bool right = about.empty()
                           ? ns.empty() || ns == "default" || (is_new && ns == "kube-system")
                           : is_new || about == ns;
    if (!right)
        (at / "involvedObject" / "namespace").invalid(about, "does not match event.namespace");
}

void check_length(const std::string& text, std::size_t most, const Place& at) {
    if (text.size() > most)
        at.invalid("", "can have at most " + std::to_string(most) + " characters");
}

void check_event(const Event& event, const Place& at) {
    constexpr std::size_t kLongest = 128, kLongestMessage = 1024;
    const bool is_new = event.has_eventtime();
    check_namespace(event, is_new, at);
    if (!is_new) return;
    const Place component = at / "reportingComponent";
    component.needs(event.reportingcomponent());
    component.obeys(event.reportingcomponent(), api::bad_qualified_name);
    const auto needs = [&](const std::string& text, const char* field) {
        (at / field).needs(text);
        check_length(text, kLongest, at / field);
    };
    needs(event.reportinginstance(), "reportingInstance");
    needs(event.action(), "action");
    needs(event.reason(), "reason");
    check_length(event.message(), kLongestMessage, at / "message");
}

Cells event_cells(const api::core::Event& e, const CellContext& c) {
    auto since = [&](const api::meta::Time& t) {
        return t.seconds() != 0 ? c.age(t)
               : e.has_eventtime() && e.eventtime().seconds() != 0
                   ? c.age(api::to_time(api::from_time(e.eventtime())))
                   : "<unknown>";
    };
    std::string kind = base::to_lower(e.involvedobject().kind());
    std::string source =
        e.source().component().empty() ? e.reportingcomponent() : e.source().component();
    const std::string& instance =
        e.source().host().empty() ? e.reportinginstance() : e.source().host();
    if (!instance.empty()) source += ", " + instance;
    std::string message = e.message();
    while (!message.empty() && std::isspace(static_cast<unsigned char>(message.back())))
        message.pop_back();
    std::int32_t count = e.count();
    std::string last = since(e.lasttimestamp());
    if (e.has_series()) {
        last = c.age(api::to_time(api::from_time(e.series().lastobservedtime())));
        count = e.series().count();
    }
    count = std::max(count, 1);
    if (!e.involvedobject().name().empty()) kind += "/" + e.involvedobject().name();
    return {last,
            e.type(),
            e.reason(),
            kind,
            e.involvedobject().fieldpath(),
            source,
            message,
            since(e.firsttimestamp()),
            count,
            e.metadata().name()};
}

}  // namespace

BuiltIn event_rules() {
    return {.facts = {.create_on_update = true,
                      .ignores_propagation_policy = true,
                      .expires = true,
                      .bad_name = api::bad_path_segment},
            .check = typed<check_event>,
            .cells = typed<event_cells>};
}

}  // namespace kinds
