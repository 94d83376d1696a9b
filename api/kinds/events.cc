// The group events. What it calls an Event is stored as one of the core group, which has the rules
// of both; new ones have to say more here.

#include "api/names.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/util.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"

namespace kinds {

namespace {

using api::core::Event;

void check_series(const Event& event, const Place& at) {
    if (!event.has_series()) return;
    const Place series = at / "series";
    if (event.series().count() < 2) (series / "count").invalid("", "should be at least 2");
    if (!event.series().has_lastobservedtime()) (series / "lastObservedTime").required();
}

void check_new_event(const Event& event, const Place& at) {
    (at / "metadata" / "name").obeys(event.metadata().name(), api::bad_dns1123_subdomain);
    check_series(event, at);
    if (!event.has_eventtime()) (at / "eventTime").required();
    if (event.type() != "Normal" && event.type() != "Warning")
        (at / "type").invalid("", "has invalid value: " + event.type());
    const auto refuse = [&](bool is_set, const char* field) {
        if (is_set) (at / field).invalid("", "needs to be unset");
    };
    refuse(event.has_firsttimestamp(), "firstTimestamp");
    refuse(event.has_lasttimestamp(), "lastTimestamp");
    refuse(event.count() != 0, "count");
    refuse(!event.source().component().empty() || !event.source().host().empty(), "source");
}

constexpr const char* kStands = "field is immutable";

void stands(const std::string& now, const std::string& old, const Place& at) {
    if (now != old) at.invalid(now, kStands);
}
void stands(const api::Message& now, const api::Message& old, const Place& at) {
    if (!api::equivalent(now, old)) at.invalid_json(go_json(now), kStands);
}

// What goes on has a longer series, and stays the same event.
void check_event_update(const Event& now, const Event& old, const Place& at) {
    if (!api::equivalent(now.series(), old.series())) check_series(now, at);
    stands(now.involvedobject(), old.involvedobject(), at / "involvedObject");
    stands(now.reason(), old.reason(), at / "reason");
    stands(now.message(), old.message(), at / "message");
    stands(now.source(), old.source(), at / "source");
    stands(now.firsttimestamp(), old.firsttimestamp(), at / "firstTimestamp");
    stands(now.lasttimestamp(), old.lasttimestamp(), at / "lastTimestamp");
    if (now.count() != old.count()) (at / "count").invalid_number(now.count(), kStands);
    // Upstream tells of it twice, too.
    stands(now.reason(), old.reason(), at / "reason");
    stands(now.type(), old.type(), at / "type");
    stands(now.eventtime(), old.eventtime(), at / "eventTime");
    stands(now.action(), old.action(), at / "action");
    stands(now.related(), old.related(), at / "related");
    stands(now.reportingcomponent(), old.reportingcomponent(), at / "reportingController");
    stands(now.reportinginstance(), old.reportinginstance(), at / "reportingInstance");
}

}  // namespace

Rows events_kinds() {
    return {{"events",
             {.facts = {.create_on_update = true},
              .check_new = typed<check_new_event>,
              .check_update = typed<check_event_update>}}};
}

}  // namespace kinds
