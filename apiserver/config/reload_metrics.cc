#include "apiserver/config/reload_metrics.h"

#include <map>

#include "apiserver/config/server_id.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/guarded.h"
#include "base/sha256.h"

namespace apiserver {

namespace {

// By subject and plugin.
auto& config_info_labels() {
    static base::Guarded<std::map<std::pair<std::string, std::string>, base::Labels>> labels;
    return labels;
}

base::Labels reload_labels(const std::string& plugin, base::Labels::value_type more) {
    std::map<std::string, std::string> sorted{{"apiserver_id_hash", hash_label(api_server_id())}};
    sorted.insert(std::move(more));
    if (!plugin.empty()) sorted["plugin"] = plugin;
    return {sorted.begin(), sorted.end()};
}

}  // namespace

std::string hash_label(std::string_view text) {
    return text.empty() ? "" : "sha256:" + base::hex_encode(base::sha256(text));
}

void ReloadMetrics::count_reload(bool succeeded) const {
    const auto labels = reload_labels(plugin, {"status", succeeded ? "success" : "failure"});
    const std::chrono::duration<double> now = base::system_now().time_since_epoch();
    base::metrics().gauge_callback(
        "apiserver_" + subject + "_config_controller_automatic_reload_last_timestamp_seconds",
        "Time of the last attempt to reload the configuration.", [now] { return now.count(); },
        labels);
    base::metrics()
        .counter("apiserver_" + subject + "_config_controller_automatic_reloads_total",
                 "Number of attempts to reload the configuration.", labels)
        .add();
}

void ReloadMetrics::set_current(std::string_view text) const {
    (*config_info_labels().lock())[{subject, plugin}] =
        reload_labels(plugin, {"hash", hash_label(text)});
}

void add_config_info(base::Registry* registry) {
    const auto all = config_info_labels().lock();
    for (const auto& [key, labels] : *all)
        registry
            ->gauge("apiserver_" + key.first + "_config_controller_last_config_info",
                    "1 for the hash of the configuration that is in effect.", labels)
            .set(1);
}

}  // namespace apiserver
