// `coxctl auth`, `user` and `role`. Their text is etcdctl's.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <iostream>

#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/key_range.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"

namespace tools {

namespace {

struct AuthFlags {
    std::string user;
    std::string role;
    std::string password;
    bool is_interactive = true;
    bool has_no_password = false;
    bool shows_detail = false;
    std::string permission;
    KeyRange range;
} auth_flags;

template <class Request>
base::Result<ResponseTo<Request>> call_auth(const Request& request) {
    // Protobuf would send an invalid string, which no server can decode.
    for (const std::string& name : {auth_flags.user, auth_flags.role, auth_flags.password})
        if (!is_utf8(name)) return base::invalid_argument("names and passwords must be UTF-8");
    return call(request);
}

// Makes a change, and prints `message`.
template <class Request>
base::Status change_auth(const Request& request, const std::string& message) {
    TRY(const auto response, call_auth(request));
    return print_response(response, {{"message", message}}, one_line(message) + '\n');
}

template <class Names>
base::Status print_names(const google::protobuf::Message& response, const char* field,
                         const Names& names) {
    std::string text;
    for (const std::string& name : names)
        text += one_line(name) + '\n';
    return print_response(response, {{field, json::array(names.begin(), names.end())}}, text);
}

// --- roles

base::Result<pb::AuthRoleGetResponse> read_role(const std::string& name) {
    pb::AuthRoleGetRequest request;
    request.set_role(name);
    return call_auth(request);
}

std::string range_text(const std::string& key, const std::string& end) {
    return fmt::format("[{}, {}", key, end == std::string(1, '\0') ? "<open ended>" : end + ")");
}

std::string role_text(const std::string& name, const pb::AuthRoleGetResponse& role) {
    std::string out = "Role " + one_line(name) + '\n';
    for (const auto type : {authpb::Permission::READ, authpb::Permission::WRITE}) {
        out += type == authpb::Permission::READ ? "KV Read:\n" : "KV Write:\n";
        if (name == "root" && role.perm().empty()) out += "\t[, <open ended>\n";
        for (const auto& permission : role.perm()) {
            if (permission.permtype() != type &&
                permission.permtype() != authpb::Permission::READWRITE)
                continue;
            const std::string &key = permission.key(), &end = permission.range_end();
            std::string line = end.empty() ? key : range_text(key, end);
            if (!key.empty() && end == kvstore::schema::prefix_end(key))
                line += " (prefix " + key + ")";
            out += '\t' + one_line(line) + '\n';
        }
    }
    return out;
}

json::object role_json(const std::string& name, const pb::AuthRoleGetResponse& role) {
    json::array permissions;
    for (const auto& permission : role.perm())
        permissions.push_back(
            json::object{{"type", authpb::Permission::Type_Name(permission.permtype())},
                         {"key", permission.key()},
                         {"range_end", permission.range_end()}});
    return {{"name", name}, {"permissions", std::move(permissions)}};
}

base::Status add_role() {
    pb::AuthRoleAddRequest request;
    request.set_name(auth_flags.role);
    return change_auth(request, "Role " + auth_flags.role + " created");
}

base::Status delete_role() {
    pb::AuthRoleDeleteRequest request;
    request.set_role(auth_flags.role);
    return change_auth(request, "Role " + auth_flags.role + " deleted");
}

base::Status get_role() {
    TRY(const auto role, read_role(auth_flags.role));
    return print_response(role, role_json(auth_flags.role, role), role_text(auth_flags.role, role));
}

base::Status list_roles() {
    TRY(const auto list, call_auth(pb::AuthRoleListRequest()));
    return print_names(list, "roles", list.roles());
}

base::Status grant_permission() {
    pb::AuthRoleGrantPermissionRequest request;
    request.set_name(auth_flags.role);
    auth_flags.range.fill(request.mutable_perm());
    request.mutable_perm()->set_permtype(auth_flags.permission == "read" ? authpb::Permission::READ
                                         : auth_flags.permission == "write"
                                             ? authpb::Permission::WRITE
                                             : authpb::Permission::READWRITE);
    return change_auth(request, "Role " + auth_flags.role + " updated");
}

base::Status revoke_permission() {
    pb::AuthRoleRevokePermissionRequest request;
    request.set_role(auth_flags.role);
    auth_flags.range.fill(&request);
    const std::string& key = auth_flags.range.key;
    return change_auth(request, fmt::format("Permission of {} is revoked from role {}",
                                            request.range_end().empty()
                                                ? "key " + key
                                                : "range " + range_text(key, request.range_end()),
                                            auth_flags.role));
}

// --- users

base::Status read_new_password() {
    std::string& password = auth_flags.password;
    if (!auth_flags.is_interactive) {
        std::getline(std::cin, password);
        if (password.ends_with('\r')) password.pop_back();
    } else {
        const std::string hint = "add --interactive=false to read it from standard input";
        TRY(password, read_password("Password of " + auth_flags.user + ": ", hint));
        TRY(const std::string again, read_password("Repeat the password: ", hint));
        if (again != password) return base::invalid_argument("the passwords differ");
    }
    if (password.empty()) return base::invalid_argument("the password is empty");
    return {};
}

base::Status add_user() {
    std::string& user = auth_flags.user;
    if (!auth_flags.has_no_password && auth_flags.password.empty()) {
        const std::size_t colon = user.find(':');
        if (colon == std::string::npos) {
            TRY_VOID(read_new_password());
        } else {
            auth_flags.password = user.substr(colon + 1);
            user.resize(colon);
        }
    }
    pb::AuthUserAddRequest request;
    request.set_name(user);
    request.set_password(auth_flags.password);
    request.mutable_options()->set_no_password(auth_flags.has_no_password);
    return change_auth(request, "User " + user + " created");
}

base::Status delete_user() {
    pb::AuthUserDeleteRequest request;
    request.set_name(auth_flags.user);
    return change_auth(request, "User " + auth_flags.user + " deleted");
}

base::Status get_user() {
    pb::AuthUserGetRequest request;
    request.set_name(auth_flags.user);
    TRY(const auto user, call_auth(request));
    json::object out{{"name", auth_flags.user},
                     {"roles", json::array(user.roles().begin(), user.roles().end())}};
    std::string text = "User: " + one_line(auth_flags.user) + '\n';
    if (auth_flags.shows_detail) {
        const bool is_printed = print_for_write_out(user);
        json::array details;
        for (const std::string& name : user.roles()) {
            TRY(const auto role, read_role(name));
            print_for_write_out(role);
            details.push_back(role_json(name, role));
            text += '\n' + role_text(name, role);
        }
        if (is_printed) return {};
        out["role_details"] = std::move(details);
    } else {
        text += "Roles:";
        for (const std::string& name : user.roles())
            text += ' ' + one_line(name);
        text += '\n';
    }
    return print_response(user, out, text);
}

base::Status list_users() {
    TRY(const auto list, call_auth(pb::AuthUserListRequest()));
    return print_names(list, "users", list.users());
}

base::Status change_password() {
    TRY_VOID(read_new_password());
    pb::AuthUserChangePasswordRequest request;
    request.set_name(auth_flags.user);
    request.set_password(auth_flags.password);
    return change_auth(request, "Password updated");
}

base::Status grant_role() {
    pb::AuthUserGrantRoleRequest request;
    request.set_user(auth_flags.user);
    request.set_role(auth_flags.role);
    return change_auth(
        request, fmt::format("Role {} is granted to user {}", auth_flags.role, auth_flags.user));
}

base::Status revoke_role() {
    pb::AuthUserRevokeRoleRequest request;
    request.set_name(auth_flags.user);
    request.set_role(auth_flags.role);
    return change_auth(
        request, fmt::format("Role {} is revoked from user {}", auth_flags.role, auth_flags.user));
}

// --- auth

base::Status enable_auth() {
    const auto enable = [] {
        return change_auth(pb::AuthEnableRequest(), "Authentication Enabled");
    };
    base::Status enabled = enable();
    if (enabled || !kvstore::errors::is(enabled.error(), kvstore::errors::root_role_not_exist()))
        return enabled;
    pb::AuthRoleAddRequest role;
    role.set_name("root");
    if (const auto added = call_auth(role);
        !added && !kvstore::errors::is(added.error(), kvstore::errors::role_already_exist()))
        return added.error();
    pb::AuthUserGrantRoleRequest grant;
    grant.set_user("root");
    grant.set_role("root");
    TRY_VOID(call_auth(grant));
    return enable();
}

base::Status disable_auth() {
    return change_auth(pb::AuthDisableRequest(), "Authentication Disabled");
}

base::Status print_auth_status() {
    TRY(const auto status, call_auth(pb::AuthStatusRequest()));
    return print_response(status,
                          {{"enabled", status.enabled()}, {"auth_revision", status.authrevision()}},
                          fmt::format("Authentication Status: {}\nAuthRevision: {}\n",
                                      status.enabled(), status.authrevision()));
}

// --- the command line. The aliases are abbreviations that etcdctl accepts.

void add_user_commands(CLI::App& app) {
    AuthFlags& flags = auth_flags;
    auto* group = add_group(app, "user", "Manage datastore users.");
    const auto add = [&](const char* name, const char* help, base::Status (*run)()) {
        auto* command = etcdctl_command(*group, name, help, run);
        add_required(command, "name", flags.user, "Name of the user.");
        return command;
    };
    auto* create = add("add", "Create a user. The name may be followed by :password.", add_user);
    create->add_option("--new-user-password", flags.password,
                       "Password of the new user, whose name may then contain a colon.");
    create
        ->add_flag("--no-password", flags.has_no_password,
                   "Create a user that authenticates only with a client certificate.")
        ->excludes("--new-user-password");
    add("delete", "Delete a user.", delete_user)->alias("del");
    add("get", "Show a user's roles.", get_user)
        ->add_flag("--detail", flags.shows_detail, "Also show the permissions of those roles.");
    etcdctl_command(*group, "list", "List the users.", list_users);
    for (auto* command : {create, add("passwd", "Change a user's password.", change_password)})
        command->add_flag("--interactive", flags.is_interactive,
                          "With =false, read the password from standard input without a prompt.");
    for (auto* command :
         {add("grant-role", "Grant a role to a user.", grant_role)->alias("grant"),
          add("revoke-role", "Revoke a role from a user.", revoke_role)->alias("revoke")})
        add_required(command, "role", flags.role, "Name of the role.");
}

void add_role_commands(CLI::App& app) {
    AuthFlags& flags = auth_flags;
    auto* group = add_group(app, "role", "Manage datastore roles.");
    const auto add = [&](const char* name, const char* help, base::Status (*run)()) {
        auto* command = etcdctl_command(*group, name, help, run);
        add_required(command, "name", flags.role, "Name of the role.");
        return command;
    };
    add("add", "Create a role.", add_role);
    add("delete", "Delete a role.", delete_role)->alias("del");
    add("get", "Show a role's permissions.", get_role);
    etcdctl_command(*group, "list", "List the roles.", list_roles);
    auto* grant = add("grant-permission", "Allow a role to read or write keys.", grant_permission);
    grant->add_option("type", flags.permission, "Type of the permission.")
        ->transform(CLI::IsMember({"read", "write", "readwrite"}, CLI::ignore_case))
        ->required();
    auto* revoke = add("revoke-permission", "Revoke a permission from a role.", revoke_permission);
    for (auto* command : {grant->alias("grant"), revoke->alias("revoke")}) {
        flags.range.add_to(command)->required();
        command->get_option("--prefix")->excludes("range-end");
    }
}

}  // namespace

void add_auth_commands(CLI::App& app) {
    auto* group = add_group(app, "auth", "Turn datastore authentication on or off.");
    etcdctl_command(*group, "enable",
                    "Turn authentication on. The user root must exist, and gets the role root.",
                    enable_auth);
    etcdctl_command(*group, "disable", "Turn authentication off.", disable_auth);
    etcdctl_command(*group, "status", "Show whether authentication is on.", print_auth_status);
    add_user_commands(app);
    add_role_commands(app);
}

}  // namespace tools
