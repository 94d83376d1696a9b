#include "hosts/node/host_api.h"

#include <boost/json.hpp>

#include "api/status.h"
#include "hosts/system/http_call.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"

namespace tools {

base::Result<json::value> call_api(const MasterHost& host, const std::string& method,
                                   const std::string& path, const json::value& body) {
    return ApiEndpoint{host.api_url(), host.api_tls()}.call(method, path, body);
}

base::Result<json::value> ApiEndpoint::call(const std::string& method, const std::string& path,
                                            const json::value& body) const {
    TRY(const auto response,
        http_call(url + path, tls, timeout, body.is_null() ? "" : api::json_text(body), method,
                  nullptr, token));
    const std::string request = method + " " + path;
    if (response.status / 100 != 2) return rejection_in(response).with_context(request);
    auto out = api::parse_json(response.text());
    return out ? std::move(out) : out.error().with_context(request);
}

base::Error rejection_in(const net::Response& response) {
    const auto body = api::parse_json(response.text());
    k8s::io::apimachinery::pkg::apis::meta::v1::Status status;
    status.set_code(response.status);
    status.set_reason(body ? string_at(*body, "/reason") : "");
    status.set_message(body ? string_at(*body, "/message") : std::string(response.text()));
    return api::from_status(std::move(status));
}

double number_at(const json::value& root, std::string_view pointer) {
    const json::value& found = value_at(root, pointer);
    return found.is_number() ? found.to_number<double>() : 0;
}

json::object object_at(const json::value& root, std::string_view pointer) {
    const json::value& found = value_at(root, pointer);
    return found.is_object() ? found.get_object() : json::object();
}

json::array array_at(const json::value& root, std::string_view pointer) {
    const json::value& found = value_at(root, pointer);
    return found.is_array() ? found.get_array() : json::array();
}

void bind_administrators(const MasterHost& host) {
    const json::object subject{{"kind", "Group"}, {"name", hosts::kAdminGroup}};
    const json::object binding{{"apiVersion", "rbac.authorization.k8s.io/v1"},
                               {"kind", "ClusterRoleBinding"},
                               {"metadata", json::object{{"name", hosts::kAdminGroup}}},
                               {"roleRef", {{"kind", "ClusterRole"}, {"name", "cluster-admin"}}},
                               {"subjects", json::array(1, subject)}};
    const auto bound = retry_for(base::Millis(15'000), [&] {
        const auto made = call_api(
            host, "POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding);
        return made || api::is_already_exists(made.error()) ? base::Status() : made.error();
    });
    if (!bound)
        say("admin.kubeconfig has no permissions until you bind the group {} to cluster-admin: {}",
            hosts::kAdminGroup, bound.error().message);
}

}  // namespace tools
