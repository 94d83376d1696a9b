#pragma once
// ReloadMetrics: upstream's metrics of a configuration that the server reloads. Any thread.

#include <string>
#include <string_view>

#include "base/metrics.h"

namespace apiserver {

struct ReloadMetrics {
    std::string subject;      // as in apiserver_SUBJECT_config_controller_automatic_reloads_total
    std::string plugin = {};  // a label, unless it is empty

    void count_reload(bool succeeded) const;
    // Records the hash of the configuration that is in effect.
    void set_current(std::string_view text) const;
};

// Adds the last_config_info series to the registry of one scrape, so that old hashes disappear.
void add_config_info(base::Registry* registry);

// "sha256:" and the digest in hexadecimal; "" for an empty text.
std::string hash_label(std::string_view text);

}  // namespace apiserver
