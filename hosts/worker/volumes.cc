#include "hosts/worker/volumes.h"

#include <absl/cleanup/cleanup.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <cerrno>
#include <cstdlib>

#include "api/names.h"
#include "api/worker_names.h"
#include "base/file.h"
#include "hosts/node/host_api.h"
#include "hosts/system/remove_tree.h"
#include "hosts/worker/host_facts.h"

namespace tools {

namespace {

constexpr std::uint64_t kFullMiB = 64;

// A mount point has the mode of its file system's root, which is usually open to all users.
base::Status keep_private(const std::string& directory) {
    struct stat info {};
    if (::stat(directory.c_str(), &info) != 0 || (info.st_mode & 0077) == 0) return {};
    return ::chmod(directory.c_str(), 0700) == 0 ? base::Status()
                                                 : base::errno_error(errno, "chmod " + directory);
}

base::Status create_volume_directory(const std::string& path) {
    // Any user of the pod may write. On the host, its parent keeps others out.
    const mode_t mask = ::umask(0);
    const int error = ::mkdir(path.c_str(), 0777) == 0 ? 0 : errno;
    ::umask(mask);
    if (error != 0 && error != EEXIST) return base::errno_error(error, path);
    // It is never created again.
    return base::sync_directory(std::filesystem::path(path).parent_path());
}

// Returns the response, or null if `volume` asks nothing of that node.
base::Result<const char*> serve_volume(const json::value& volume, const std::string& node,
                                       const std::string& path) {
    const json::object notes = object_at(volume, "/metadata/annotations");
    const auto has = [&](const char* key, const std::string& value) {
        return notes.contains(key) && notes.at(key) == json::value(value);
    };
    if (!has("pv.kubernetes.io/provisioned-by", api::kLocalProvisioner) ||
        !has("volume.kubernetes.io/selected-node", node))
        return nullptr;
    if (string_at(volume, "/status/phase") == "Released" &&
        string_at(volume, "/spec/persistentVolumeReclaimPolicy") == "Delete") {
        TRY_VOID(remove_tree(path));
        return api::kVolumeDeleted;
    }
    if (notes.contains(api::kHasDirectory)) return nullptr;
    TRY_VOID(create_volume_directory(path));
    return api::kVolumeCreated;
}

}  // namespace

base::Status serve_volumes(const json::value& node, const VolumeReader& read,
                           const std::string& directory, json::object* annotations) {
    TRY_VOID(keep_private(directory));
    base::Status out;
    for (const auto& [key, state] : object_at(node, "/metadata/annotations")) {
        if (!key.starts_with(api::kVolumeAnnotation)) continue;
        const std::string name = key.substr(api::kVolumeAnnotation.size());
        if ((state != api::kKeepVolume && state != api::kDeleteVolume) ||
            !name.starts_with("pvc-") || !api::bad_dns1123_label(name).empty())
            continue;
        TRY_VOID(base::make_directories(directory, 0700));
        const auto volume = read(name);
        if (!volume && volume.error().code == base::Code::kNotFound) continue;
        const auto response = volume ? serve_volume(*volume, string_at(node, "/metadata/name"),
                                                    directory + "/" + name)
                                     : volume.error();
        if (!response)
            out = response.error().with_context("the volume " + name);
        else if (*response != nullptr)
            (*annotations)[key] = *response;
    }
    return out;
}

base::Status check_volume_space(const boost::json::value& node, const std::string& directory) {
    const bool has_pressure =
        std::ranges::any_of(array_at(node, "/status/conditions"), [](auto& c) {
            return string_at(c, "/type") == "DiskPressure" && string_at(c, "/status") == "True";
        });
    std::error_code ec;
    const std::uint64_t free = std::filesystem::space(directory, ec).available >> 20;
    if (!has_pressure && (ec || free >= kFullMiB)) return {};
    std::pair<std::uint64_t, std::string> largest;
    for (const auto& volume : entries_of(directory))
        if (const auto usage = run_tool({"du", "-smx", volume}, 20))
            largest = std::max(
                largest, {std::strtoull(usage->c_str(), nullptr, 10), volume.filename().string()});
    if (largest.first > free)
        return base::unavailable(fmt::format(
            "The disk is {2}, and its largest volume is {0}, with {1} MiB. Delete files in it, or "
            "the pods and the PVC that kubectl get pv {0} names.",
            largest.second, largest.first,
            has_pressure ? "so full that pods are evicted" : "full"));
    if (!has_pressure) return {};
    return base::unavailable(
        "The Node has disk pressure, so it evicts pods and takes no new ones. Free space in "
        "/var/lib. The kubelet resumes five minutes after that.");
}

base::Status keep_runtime_reserve(const std::string& path) {
    constexpr off_t kReserveBytes = 16 << 20, kSliceBytes = 256 << 10;
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return base::errno_error(errno, path);
    const absl::Cleanup close = [fd] { ::close(fd); };
    const off_t size = ::lseek(fd, 0, SEEK_END);
    if (base::free_bytes(path) >> 20 >= 2 * kFullMiB) {
        const int error = size < kReserveBytes ? ::posix_fallocate(fd, 0, kReserveBytes) : 0;
        return error == 0 ? base::Status() : base::errno_error(error, path);
    }
    // Only a trial tells whether root can write: ext4 counts blocks as free that nobody gets.
    const bool is_full = ::posix_fallocate(fd, size, kSliceBytes / 4) == ENOSPC;
    if (::ftruncate(fd, is_full ? std::max<off_t>(0, size - kSliceBytes) : size) != 0)
        return base::errno_error(errno, path);
    return {};
}

}  // namespace tools
