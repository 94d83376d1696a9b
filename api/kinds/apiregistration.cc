// The group apiregistration: other API servers.

#include "api/names.h"
#include "api/proto/apiregistration_v1.pb.h"
#include "api/kinds/cells.h"
#include "api/kinds/groups.h"

namespace kinds {

namespace {

using APIService = ::k8s::io::kube_aggregator::pkg::apis::apiregistration::v1::APIService;

void check_service(const APIService& object, const Place& at) {
    const auto& spec = object.spec();
    const Place service = at / "service";
    if (!spec.has_service()) {
        // Served here.
        if (!spec.cabundle().empty())
            (at / "caBundle")
                .invalid(std::to_string(spec.cabundle().size()) + " bytes",
                         "local APIServices may not have a caBundle");
        if (spec.insecureskiptlsverify())
            (at / "insecureSkipTLSVerify")
                .invalid_json("true", "local APIServices may not have insecureSkipTLSVerify");
        return;
    }
    (service / "namespace").needs(spec.service().namespace_());
    (service / "name").needs(spec.service().name());
    if (auto wrong = api::bad_port_number(spec.service().port()); !wrong.empty())
        (service / "port").invalid_number(spec.service().port(), "port is not valid: " + wrong);
    if (spec.insecureskiptlsverify() && !spec.cabundle().empty())
        (at / "insecureSkipTLSVerify")
            .invalid_json("true", "may not be true if caBundle is present");
}

void check_api_service(const APIService& object, const Place& root) {
    constexpr std::int32_t kMostOfGroup = 20000, kMostOfVersion = 1000;
    const auto& spec = object.spec();
    const Place at = root / "spec";
    const std::string name = spec.version() + "." + spec.group();
    if (!object.metadata().name().empty() && object.metadata().name() != name)
        (root / "metadata" / "name")
            .invalid(object.metadata().name(),
                     "must be `spec.version+\".\"+spec.group`: \"" + name + "\"");
    if (!spec.group().empty())
        (at / "group").obeys(spec.group(), api::bad_dns1123_subdomain);
    else if (spec.version() != "v1")
        (at / "group").required("only v1 may have an empty group and it better be legacy kube");
    (at / "version").obeys(spec.version(), api::bad_dns1035_label);
    const std::int32_t of_group = spec.grouppriorityminimum(), of_version = spec.versionpriority();
    if (of_group <= 0 || of_group > kMostOfGroup)
        (at / "groupPriorityMinimum")
            .invalid_number(of_group, "must be positive and less than 20000");
    if (of_version <= 0 || of_version > kMostOfVersion)
        (at / "versionPriority").invalid_number(of_version, "must be positive and less than 1000");
    check_service(object, at);
}

void check_service_status(const APIService& object, const APIService& /*old*/, const Place& at) {
    const auto& all = object.status().conditions();
    for (int i = 0; i < all.size(); ++i)
        ((at / "status" / "conditions")[i] / "status")
            .is_one_of(all[i].status(), {"True", "False", "Unknown"});
}

Cells api_service_cells(const APIService& a, const CellContext& c) {
    std::string available = "Unknown";
    for (const auto& condition : a.status().conditions()) {
        if (condition.type() != "Available") continue;
        available = condition.status();
        if (available != "True" && !condition.reason().empty())
            available += " (" + condition.reason() + ")";
    }
    const auto& service = a.spec().service();
    return {a.metadata().name(),
            a.spec().has_service() ? service.namespace_() + "/" + service.name() : "Local",
            available, age_of(a, c)};
}

}  // namespace

Rows apiregistration_kinds() {
    return {
        {"apiservices",
         {.facts = {.unconditional_update = false,
                    .plain_finalizers = true,
                    .bad_name = api::bad_path_segment},
          .check = typed<check_api_service>,
          .check_status = typed<check_service_status>,
          .defaults =
              {.constants = {{"k8s.io.kube_aggregator.pkg.apis.apiregistration.v1.ServiceReference",
                              "port", "443"}}},
          .cells = typed<api_service_cells>}}};
}

}  // namespace kinds
