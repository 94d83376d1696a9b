#include "hosts/worker/worker_config.h"

#include <fmt/format.h>

#include "api/codec/quote.h"
#include "api/names.h"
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

// WorkerConfig describes them.
SettingTable declare_worker(WorkerConfig& c) {
    using namespace binding;
    SettingTable table;
    table.add("Worker", subcommand::kAll,
              {{"name", checked(text(c.name), check_node_name), ""},
               {"address", text(c.address), ""},
               {"hostDirectory", path(c.host_directory), ""},
               {"servers", checked(repeated(c.servers), check_server), ""},
               {"programs", repeated(c.programs), ""},
               {"path", text(c.path), ""},
               {"runtimeSocket", path(c.runtime_socket), ""}});
    return table;
}

}  // namespace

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
