#pragma once
// Parts of the group batch, for each other.

#include "api/kinds/built_in.h"

namespace k8s::io::api::batch::v1 {
class JobSpec;
}

namespace kinds {

// Of a job, or of those that a cron job makes. `at`: the spec.
void check_job_spec(const api::batch::JobSpec& spec, const Place& at);
// Appends the warnings for such a spec, which is at `path`.
void add_job_spec_warnings(const api::batch::JobSpec& spec, const std::string& path, Warnings* out);

BuiltIn cron_job_rules();

}  // namespace kinds
