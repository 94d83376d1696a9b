#include "api/schema/apply/conflicts.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/quote.h"
#include "api/codec/reader.h"
#include "api/status.h"

namespace api::apply {

namespace {

// `"helm" with subresource "scale" using apps/v1`.
std::string name_of(const meta::ManagedFieldsEntry& owner) {
    std::string out = json_quote(owner.manager());
    if (!owner.subresource().empty()) out += " with subresource " + json_quote(owner.subresource());
    if (owner.operation() == "Update") out += " using " + owner.apiversion();
    return out;
}

}  // namespace

base::Error conflict_error(std::vector<Conflict> conflicts) {
    std::stable_sort(conflicts.begin(), conflicts.end(), [](const Conflict& a, const Conflict& b) {
        return a.owner.manager() < b.owner.manager();
    });
    meta::Status status;
    status.set_status("Failure");
    status.set_reason("Conflict");
    status.set_code(409);
    std::string list;
    for (const Conflict& conflict : conflicts) {
        const std::string owner = name_of(conflict.owner);
        list += fmt::format("{}conflicts with {}:", list.empty() ? "" : "\n", owner);
        conflict.fields.for_each([&](const Path& path) {
            auto* cause = status.mutable_details()->add_causes();
            cause->set_reason("FieldManagerConflict");
            cause->set_message("conflict with " + owner);
            cause->set_field(to_string(path));
            list += "\n- " + to_string(path);
        });
    }
    const auto& causes = status.details().causes();
    status.set_message(causes.size() == 1 ? fmt::format("Apply failed with 1 conflict: {}: {}",
                                                        causes[0].message(), causes[0].field())
                                          : fmt::format("Apply failed with {} conflicts: {}",
                                                        causes.size(), list));
    return from_status(std::move(status));
}

}  // namespace api::apply
