#pragma once
// What the status of a Job may say, and how it may change. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::batch::v1 {
class Job;
}

namespace kinds {

// `at`: the job.
void check_job_status(const api::batch::Job& job, const api::batch::Job& old, const Place& at);

}  // namespace kinds
