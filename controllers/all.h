#pragma once
// Which controllers there are, and how each is made.

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "api/util.h"
#include "api/client/controller.h"
#include "api/client/events.h"
#include "controllers/auth/root_ca.h"
#include "controllers/manager.h"

namespace controllers {

// What is referred to outlives the controllers.
struct Parts {
    base::Loop& loop;
    std::shared_ptr<api::Client> client;
    api::Informers& informers;
    const ManagerOptions& options;
    Authority& authority;
    std::function<api::EventRecorder&(const char* component)> events;
    // By which old tokens and requests are cleared away.
    std::function<std::chrono::system_clock::time_point()> clock = api::wall_now;
    // For a controller that does the work of several of upstream's. Null: `client` serves for all.
    std::function<std::shared_ptr<api::Client>(std::string_view account)> other_client = nullptr;

    std::shared_ptr<api::Client> client_of(std::string_view account) const {
        return other_client ? other_client(account) : client;
    }
    bool runs(std::string_view part) const { return !options.disabled.contains(part); }
};

struct Row {
    std::string_view name;
    // In kube-system, as kube-controller-manager names it; "": the manager's own identity.
    std::string_view service_account;
    // Null when the options leave it out.
    std::function<std::unique_ptr<api::Controller>(const Parts&)> make;
    // If it returns false, not even the service account is created. Null means true.
    bool (*is_wanted)(const ManagerOptions&) = nullptr;
};

std::vector<Row> all();

}  // namespace controllers
