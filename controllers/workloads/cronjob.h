#pragma once
// CronJob: makes a Job at each time that a schedule names, deletes old ones, and says what runs.
// See cron_plan.h for what is decided.

#include <memory>

#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

std::unique_ptr<api::Controller> make_cronjob(base::Loop& loop, std::shared_ptr<api::Client> client,
                                              api::Informers& informers,
                                              api::EventRecorder& events);

}  // namespace controllers
