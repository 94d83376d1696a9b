#include "hosts/worker/worker_config.h"

#include <fmt/format.h>

#include "api/codec/quote.h"
#include "api/names.h"
#include "api/worker_names.h"
#include "base/file.h"
#include "hosts/keys/api_names.h"
#include "hosts/settings/reader.h"

namespace tools {

namespace {

base::Status check_node_name(const std::string& name) {
    const std::string why = api::bad_dns1123_subdomain(name);
    return why.empty() ? base::Status() : base::invalid_argument(why);
}

base::Status check_server(const std::string& text) {
    const auto endpoint = net::Endpoint::parse(text);
    if (endpoint && hosts::check_host(endpoint->host)) return {};
    return base::invalid_argument(fmt::format("expected one HOST:PORT, not {:?}", text));
}

base::Status check_key_and_value(const std::string& key, const std::string& value) {
    if (const std::string why = api::bad_qualified_name(key); !why.empty())
        return base::invalid_argument(fmt::format("the key {:?} is invalid: {}", key, why));
    if (const std::string why = api::bad_label_value(value); !why.empty())
        return base::invalid_argument(fmt::format("the value {:?} is invalid: {}", value, why));
    return {};
}

// The kubelet exits with any other label of Kubernetes' own domains, and NodeRestriction rejects
// it.
bool may_register_label(const std::string& key) {
    const std::size_t slash = key.find('/');
    const std::string domain = slash == key.npos ? "" : "." + key.substr(0, slash);
    if (!domain.ends_with(".kubernetes.io") && !domain.ends_with(".k8s.io"))
        return key != api::kWorkerLabel;
    return domain.ends_with(".node.kubernetes.io") || domain.ends_with(".kubelet.kubernetes.io") ||
           key == "topology.kubernetes.io/zone" || key == "topology.kubernetes.io/region";
}

// WorkerConfig describes them.
SettingTable declare_worker(WorkerConfig& c) {
    using namespace binding;
    SettingGroups table;
    table.add("Worker", subcommand::kAll) = {
        {"name", checked(text(c.name), check_node_name), ""},
        {"address", text(c.address), ""},
        {"hostDirectory", path(c.host_directory), ""},
        {"servers", checked(repeated(c.servers), check_server), ""},
        {"programs", repeated(c.programs), ""},
        {"path", text(c.path), ""},
        {"runtimeSocket", path(c.runtime_socket), ""},
        {"labels", checked(repeated(c.labels), check_node_label), ""},
        {"taints", checked(repeated(c.taints), check_node_taint), ""}};
    return {std::move(table), subcommand::kAll};
}

}  // namespace

base::Status check_node_label(const std::string& text) {
    const std::size_t equals = text.find('=');
    if (equals == text.npos)
        return base::invalid_argument(fmt::format("expected KEY=VALUE, not {:?}", text));
    const std::string key = text.substr(0, equals);
    TRY_VOID(check_key_and_value(key, text.substr(equals + 1)));
    if (may_register_label(key)) return {};
    return base::invalid_argument(
        fmt::format("a node may not give itself the label {}; set it with kubectl label", key));
}

base::Result<NodeTaint> parse_node_taint(const std::string& text) {
    const std::size_t colon = text.rfind(':');
    const std::string pair = text.substr(0, colon);
    const std::size_t equals = pair.find('=');
    NodeTaint out{pair.substr(0, equals), equals == pair.npos ? "" : pair.substr(equals + 1),
                  colon == text.npos ? "" : text.substr(colon + 1)};
    if (out.effect != "NoSchedule" && out.effect != "PreferNoSchedule" && out.effect != "NoExecute")
        return base::invalid_argument(
            fmt::format("expected KEY[=VALUE]:EFFECT, with NoSchedule, PreferNoSchedule or "
                        "NoExecute, not {:?}",
                        text));
    TRY_VOID(check_key_and_value(out.key, out.value));
    return out;
}

base::Status check_node_taint(const std::string& text) {
    TRY_VOID(parse_node_taint(text));
    return {};
}

base::Result<WorkerConfig> parse_worker_config(std::string_view text, const std::string& source) {
    WorkerConfig out;
    SettingTable table = declare_worker(out);
    Texts keys;
    for (const SettingDeclaration& setting : table.all())
        keys.push_back(setting.name);
    SettingReader reader(
        std::move(table),
        {.unknown_key_hint = fmt::format("the keys are {}", fmt::join(keys, ", ")), .dashes = ""});
    TRY(const Settings file, parse_settings(text, source));
    TRY_VOID(reader.add_file(file, source));
    TRY_VOID(reader.apply());
    if (out.name.empty()) return base::invalid_argument(source + ": the key name is missing");
    return out;
}

std::string worker_config_text(WorkerConfig config) {
    const SettingTable table = declare_worker(config);
    std::string out;
    for (const SettingDeclaration& setting : table.all()) {
        Texts values = setting.value.show();
        if (values.empty() && !setting.value.is_list()) values = {""};
        for (std::string& value : values)
            value = api::json_quote(value);
        const std::string text = fmt::to_string(fmt::join(values, ", "));
        out += setting.name + ": " + (setting.value.is_list() ? "[" + text + "]" : text) + "\n";
    }
    return out;
}

base::Result<WorkerConfig> read_worker_config() {
    TRY(const std::string text, base::read_file(kWorkerConfig));
    return parse_worker_config(text, kWorkerConfig);
}

}  // namespace tools
