#pragma once
// The readiness protocol of a systemd service with Type=notify (sd_notify(3)). Any thread.

#include <string_view>

namespace tools {

// Whether a service manager waits for notifications from this process.
bool has_service_manager();
// Sends `state`, such as "READY=1". Does nothing without a service manager; logs a failure.
void notify_service_manager(std::string_view state);

}  // namespace tools
