#pragma once
// Job: runs pods until enough of them have succeeded, or too many have failed. Each pod carries a
// finalizer until its end is counted, so that none is lost or counted twice, whoever deletes it and
// whichever controller counts. See job_plan.h and job_status.h for what is decided.

#include <memory>

#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

std::unique_ptr<api::Controller> make_job(base::Loop& loop, std::shared_ptr<api::Client> client,
                                          api::Informers& informers, api::EventRecorder& events);
// Lets pods go that no job will count any more: theirs has ended, is gone, or has released them.
std::unique_ptr<api::Controller> make_job_orphans(base::Loop& loop,
                                                  std::shared_ptr<api::Client> client,
                                                  api::Informers& informers);
// Deletes jobs when their ttlSecondsAfterFinished is over.
std::unique_ptr<api::Controller> make_ttl_after_finished(base::Loop& loop,
                                                         std::shared_ptr<api::Client> client,
                                                         api::Informers& informers);

}  // namespace controllers
