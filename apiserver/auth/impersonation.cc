#include "apiserver/auth/impersonation.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "api/names.h"
#include "api/release.h"
#include "api/service_account.h"
#include "api/status.h"
#include "apiserver/auth/claim_rules.h"
#include "apiserver/auth/request_header.h"
#include "base/metrics.h"

namespace apiserver {

namespace {

constexpr std::string_view kPrefix = "impersonate-";
constexpr std::string_view kExtraPrefix = "impersonate-extra-";
constexpr std::string_view kAuthentication = "authentication.k8s.io";

// What the headers name, as it stands there.
User named(const net::Headers& headers) {
    User out;
    out.name = headers.get("impersonate-user");
    out.uid = headers.get("impersonate-uid");
    for (const auto group : headers.all("impersonate-group"))
        out.groups.emplace_back(group);
    add_extra_headers(headers, kExtraPrefix, &out);
    return out;
}

// Upstream's message, which shows the identity in Go's syntax.
base::Error missing_username(const User& wanted) {
    const auto list = [](const std::vector<std::string>& items) {
        return items.empty() ? "[]string(nil)"
                             : fmt::format("[]string{{{:?}}}", fmt::join(items, ", "));
    };
    std::string extra;
    for (const auto& [key, values] : wanted.extra)
        extra += fmt::format("{}{:?}:{}", extra.empty() ? "{" : ", ", key, list(values));
    return api::bad_request(
        fmt::format("requested &user.DefaultInfo{{Name:\"\", UID:{:?}, Groups:{}, "
                    "Extra:map[string][]string{}}} without impersonating a user name",
                    wanted.uid, list(wanted.groups), extra.empty() ? "(nil)" : extra + "}"));
}

// The node that a username stands for; "" if none.
std::string node_in_username(const std::string& name) {
    constexpr std::string_view kNodeUser = "system:node:";
    const std::string node = name.starts_with(kNodeUser) ? name.substr(kNodeUser.size()) : "";
    return api::bad_dns1123_subdomain(node).empty() ? node : "";
}

// The modes of constrained impersonation that could allow it, the narrowest first.
std::vector<std::string> modes_for(const User& user, const User& wanted) {
    if (!api::is_enabled("ConstrainedImpersonation")) return {};
    const std::string node = node_in_username(wanted.name);
    if (node.empty() && !api::split_service_account_user(wanted.name)) return {"user-info"};
    if (wanted != User{wanted.name}) return {};
    if (node.empty()) return {"serviceaccount"};
    const auto own = user.extra.find("authentication.kubernetes.io/node-name");
    if (api::split_service_account_user(user.name) && own != user.extra.end() &&
        own->second == std::vector{node})
        return {"associated-node", "arbitrary-node"};
    return {"arbitrary-node"};
}

// The permissions of one user in one mode. The mode "" is unconstrained impersonation.
class ImpersonationMode {
  public:
    ImpersonationMode(AccessChecks& checks, User user, std::string mode)
        : checks_(checks), user_(std::move(user)), mode_(std::move(mode)) {
        if (mode_ != "associated-node") return;
        // The decision must hold for every node, so authorizers do not see which one it is.
        for (const auto& [key, values] : std::exchange(user_.extra, {}))
            user_.extra["authentication.kubernetes.io/associated-node-keys"].push_back(key);
    }

    std::string verb() const { return mode_.empty() ? "impersonate" : "impersonate:" + mode_; }

    base::Status check_action(AccessRequest request) const {
        request.verb = "impersonate-on:" + mode_ + ":" + request.verb;
        return require(request);
    }

    base::Status check_identity(const User& wanted) const {
        AccessRequest request = part("users", wanted.name);
        if (const auto account = api::split_service_account_user(wanted.name)) {
            request = part("serviceaccounts", std::string(account->name));
            request.namespace_name = account->namespace_name;
        } else if (mode_.ends_with("-node")) {
            request =
                part("nodes", mode_ == "associated-node" ? "*" : node_in_username(wanted.name));
        }
        TRY_VOID(require(request));
        if (!wanted.uid.empty()) TRY_VOID(require(part("uids", wanted.uid)));
        std::vector<AccessRequest> groups;
        for (const auto& group : wanted.groups) {
            groups.push_back(part("groups", group));
            if (!mode_.empty() && (group.empty() || group == kMastersGroup))
                return forbid(groups.back(), "this group cannot be impersonated");
        }
        TRY_VOID(require_all(groups, part("groups", "*")));
        std::vector<AccessRequest> extra;
        for (const auto& [key, values] : wanted.extra)
            for (const auto& value : values) {
                extra.push_back(part("userextras", value, key));
                if (!mode_.empty() && (value.empty() || !is_extra_key(key)))
                    return forbid(extra.back(), "invalid key or empty value");
            }
        return require_all(extra, part("userextras", "*", "*"));
    }

  private:
    AccessRequest part(const std::string& resource, const std::string& name,
                       const std::string& subresource = {}) const {
        const bool is_core = mode_.empty() && resource != "uids" && resource != "userextras";
        return {.verb = verb(),
                .api_group = std::string(is_core ? "" : kAuthentication),
                .resource = resource,
                .subresource = subresource,
                .name = name,
                .api_version = "v1"};
    }
    base::Status forbid(const AccessRequest& request, const std::string& reason) const {
        return Authorizer::status_of({false, reason}, user_, request);
    }
    base::Status require(const AccessRequest& request) const {
        const AccessDecision decision = checks_.authorize(user_, request);
        if (decision.allowed) return {};
        return forbid(request, decision.error.empty() ? decision.reason : decision.error);
    }
    // In a constrained mode, the permission for "*" replaces four or more checks.
    base::Status require_all(const std::vector<AccessRequest>& each,
                             const AccessRequest& any) const {
        if (!mode_.empty() && each.size() >= 4 && require(any)) return {};
        for (const auto& request : each)
            TRY_VOID(require(request));
        return {};
    }

    AccessChecks& checks_;
    User user_;
    const std::string mode_;
};

// The groups that everybody has who comes by himself.
void complete(User* user) {
    const auto account = api::split_service_account_user(user->name);
    if (account && user->groups.empty())
        user->groups = api::service_account_groups(account->namespace_name);
    const bool anonymous = user->name == "system:anonymous";
    if (user->in_group(kUnauthenticatedGroup) ||
        (!anonymous && user->in_group(kAuthenticatedGroup)))
        return;
    user->groups.emplace_back(anonymous ? kUnauthenticatedGroup : kAuthenticatedGroup);
}

}  // namespace

bool has_impersonation(const net::Headers& headers) {
    return std::ranges::any_of(headers,
                               [](const auto& field) { return field.first.starts_with(kPrefix); });
}

base::Result<Impersonated> impersonate(AccessChecks& checks, const User& user,
                                       const AccessRequest& request, const net::Headers& headers) {
    User wanted = named(headers);
    if (wanted == User()) return Impersonated{user};
    if (wanted.name.empty()) return missing_username(wanted);
    base::Status first;  // the error of the narrowest mode
    for (const auto& name : modes_for(user, wanted)) {
        const ImpersonationMode mode(checks, user, name);
        base::Status allowed = mode.check_action(request);
        if (allowed) allowed = mode.check_identity(wanted);
        if (first) first = allowed;
        if (!allowed) continue;
        if (name.ends_with("-node")) wanted.groups = {"system:nodes"};
        complete(&wanted);
        return Impersonated{std::move(wanted), mode.verb()};
    }
    if (const auto allowed = ImpersonationMode(checks, user, "").check_identity(wanted); !allowed)
        return (first ? allowed : first).error();
    complete(&wanted);
    return Impersonated{std::move(wanted)};
}

void record_impersonation(const base::Result<Impersonated>& result, std::chrono::nanoseconds time) {
    std::string mode;
    if (result) {
        const std::string& verb = result->constraint;
        mode = verb.empty() ? "legacy" : verb.substr(verb.find(':') + 1);
    }
    const base::Labels labels{{"decision", result ? "allowed" : "denied"}, {"mode", mode}};
    base::metrics()
        .counter("apiserver_impersonation_attempts_total",
                 "Number of requests that tried to impersonate a user.", labels)
        .add();
    base::metrics()
        .histogram("apiserver_impersonation_attempts_duration_seconds",
                   "Duration of authorizing an impersonation.",
                   base::exponential_bounds(0.001, 2, 15), labels)
        .observe(time);
}

}  // namespace apiserver
