#include "hosts/node/cluster_keys.h"

#include "base/file.h"
#include "hosts/system/progress.h"
#include "hosts/system/remove_tree.h"

namespace tools {

namespace {

std::vector<fs::path> cluster_key_files(const hosts::HostFiles& files) {
    std::vector<fs::path> out = entries_of(files.directory());
    std::erase_if(out, [](const fs::path& file) {
        const std::string name = file.filename();
        return name != kClusterKeyFile && !name.starts_with("cluster.key.before-");
    });
    return out;
}

}  // namespace

std::map<std::string, std::string> cluster_keys(const hosts::HostFiles& files) {
    std::map<std::string, std::string> out;
    for (const fs::path& file : cluster_key_files(files))
        if (const auto text = base::read_file(file))
            if (const auto key = hosts::decode_cluster_key(*text)) out[file.filename()] = *key;
    return out;
}

base::Status keep_cluster_keys(const MasterHost& host, const std::string& stem,
                               bool keeps_current) {
    for (const fs::path& file : cluster_key_files(host.files())) {
        const std::string name = file.filename();
        if (name == kClusterKeyFile && !keeps_current) continue;
        const std::string kept = stem + name.substr(name.find('.'));
        TRY(const std::string text, base::read_file(file));
        TRY_VOID(base::make_directories(host.state(), 0700));
        TRY_VOID(base::write_file_atomic(kept, text, 0600));
        say("kept {} as {}, because snapshots need it", name, kept);
    }
    return {};
}

}  // namespace tools
