// The group storagemigration: objects that are to be written again in the version that is stored
// now.

#include "api/proto/storagemigration_v1.pb.h"
#include "api/kinds/conditions.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"

namespace kinds {

namespace {

using Migration = ::k8s::io::api::storagemigration::v1::StorageVersionMigration;

constexpr const char* kStands = "field is immutable";

bool is(const Migration& migration, std::string_view condition) {
    return condition_status(migration.status().conditions(), condition) == "True";
}

void check_migration(const Migration& migration, const Place& root) {
    const auto& named = migration.spec().resource();
    const Place at = root / "spec" / "resource";
    if (named.resource().empty())
        (at / "resource").required("resource is required to be set");
    else
        (at / "resource").obeys(named.resource(), api::bad_dns1035_label);
    if (!named.group().empty()) (at / "group").obeys(named.group(), api::bad_dns1123_subdomain);
}

void check_migration_update(const Migration& now, const Migration& old, const Place& at) {
    if (go_json(now.spec()) != go_json(old.spec()))
        (at / "spec").invalid_json(go_json(now.spec()), kStands);
}

void check_migration_status(const Migration& now, const Migration& old, const Place& root) {
    const std::string& version = now.status().resourceversion();
    const Place at = root / "status";
    if (version.find_first_not_of("0123456789") != std::string::npos)
        (at / "resourceVersion")
            .invalid(version, "resource version is not well formed: " + version);
    if (!old.status().resourceversion().empty() && version != old.status().resourceversion())
        (at / "resourceVersion").invalid(version, kStands);
    check_conditions(now.status().conditions(), at / "conditions");
    const auto refuse = [&](const char* why) {
        (at / "conditions")
            .invalid_json("[" + joined(now.status().conditions(), go_json) + "]", why);
    };
    if (is(now, "Succeeded") && is(now, "Failed"))
        refuse("Both success and failed conditions cannot be true at the same time");
    if (is(old, "Succeeded") && !is(now, "Succeeded"))
        refuse("Success condition cannot be set to false once it is true");
    if (is(old, "Failed") && !is(now, "Failed"))
        refuse("Failed condition cannot be set to false once it is true");
}

Cells migration_cells(const Migration& migration, const CellContext& /*context*/) {
    const auto& named = migration.spec().resource();
    const char* state = "Unknown";
    for (const char* condition : {"Running", "Failed", "Succeeded"})
        if (is(migration, condition)) state = condition;
    return {migration.metadata().name(),
            named.resource() + (named.group().empty() ? "" : ".") + named.group(), state};
}

}  // namespace

Rows storagemigration_kinds() {
    return {{"storageversionmigrations",
             {.facts = {.unconditional_update = false},
              .check = typed<check_migration>,
              .check_update = typed<check_migration_update>,
              .check_status = typed<check_migration_status>,
              .cells = typed<migration_cells>}}};
}

}  // namespace kinds
