#include "hosts/node/outages.h"

#include <sys/stat.h>

#include <algorithm>

#include "base/file.h"
#include "base/log.h"
#include "hosts/system/remove_tree.h"

namespace tools {

namespace {

constexpr const char* kOutagesFile = "/outages";

}  // namespace

void Outages::note(bool has_quorum, std::int64_t now) {
    if (!lasts() && now - last_quorum_ > kShortestSeconds) periods_.push_back({last_quorum_});
    if (has_quorum) {
        if (lasts()) periods_.back().to = now;
        last_quorum_ = now;
    }
    // Also those that a wrong clock has dated in the future.
    std::erase_if(periods_, [now](const Outage& one) {
        return one.to != 0 && (one.to > now || one.to < now - kMemorySeconds);
    });
}

bool Outages::include(std::int64_t time) const {
    return std::ranges::any_of(periods_, [time](const Outage& one) {
        return one.from <= time && (one.to == 0 || time <= one.to);
    });
}

std::vector<Outage> read_outages(const std::string& data_dir) {
    const std::string text = base::read_file(data_dir + kOutagesFile).value_or("[]");
    return decode_json_text<std::vector<Outage>>(text, kOutagesFile)
        .value_or(std::vector<Outage>());
}

base::Status write_outages(const std::string& data_dir, const std::vector<Outage>& periods) {
    return base::write_file_atomic(data_dir + kOutagesFile, json_of(periods), 0600);
}

void note_downtime(const std::string& data_dir) {
    std::int64_t last_write = 0;
    for (const auto& file : entries_of(data_dir + "/log"))
        if (struct stat status{}; ::stat(file.c_str(), &status) == 0)
            last_write = std::max<std::int64_t>(last_write, status.st_mtime);
    std::vector<Outage> periods = read_outages(data_dir);
    if (last_write == 0 || (!periods.empty() && periods.back().to == 0)) return;
    periods.push_back({last_write});
    if (const auto written = write_outages(data_dir, periods); !written)
        LOG_WARN("store", "cannot record this member's downtime: {}", written.error().message);
}

}  // namespace tools
