#include <map>

#include "api/proto/core_v1_podspec.pb.h"
#include "api/kinds/core/warnings.h"

namespace kinds {

namespace core = api::core;

namespace {

// Volumes that nobody serves any more.
void warn_of_age(const core::VolumeSource& v, const Place& at, Notes* notes) {
    const auto warn = [&](bool is_set, const char* field, const char* text) {
        if (is_set) notes->add(at / field, "{}", text);
    };
    warn(v.has_photonpersistentdisk(), "photonPersistentDisk",
         "deprecated in v1.11, non-functional in v1.16+");
    warn(v.has_gitrepo(), "gitRepo", "deprecated in v1.11, and disabled by default in v1.33+");
    warn(v.has_scaleio(), "scaleIO", "deprecated in v1.16, non-functional in v1.22+");
    const char* since_22 = "deprecated in v1.22, non-functional in v1.25+";
    warn(v.has_flocker(), "flocker", since_22);
    warn(v.has_storageos(), "storageOS", since_22);
    warn(v.has_quobyte(), "quobyte", since_22);
    warn(v.has_glusterfs(), "glusterfs", "deprecated in v1.25, non-functional in v1.26+");
    const char* since_28 = "deprecated in v1.28, non-functional in v1.31+";
    warn(v.has_cephfs(), "cephfs", since_28);
    warn(v.has_rbd(), "rbd", since_28);
}

// Where the files of a volume go: none may be the other, or a folder of it.
class Files {
  public:
    // `volume`: as texts call it; `shows_sources`: it has several.
    Files(std::string volume, bool shows_sources, Notes* notes)
        : volume_(std::move(volume)), shows_sources_(shows_sources), notes_(notes) {}

    void take(std::string path, const std::string& source) {
        while (path.size() > 1 && path.ends_with('/'))
            path.pop_back();
        if (path.empty() || path.size() > kLongest) return;
        const std::string own =
            shows_sources_ ? fmt::format("\"{}\" ({})", path, source) : fmt::format("\"{}\"", path);
        for (auto end = path.find('/', 1); end != path.npos; end = path.find('/', end + 1))
            warn(own, taken_.find(path.substr(0, end)));
        warn(own, taken_.find(path));
        const std::string below = path + "/";
        for (auto other = taken_.lower_bound(below);
             other != taken_.end() && other->first.starts_with(below) && !notes_->is_full();
             ++other)
            warn(own, other);
        taken_.emplace(std::move(path), own);
    }

  private:
    static constexpr std::size_t kLongest = 1024;
    using Shown = std::map<std::string, std::string>;  // by path

    void warn(const std::string& own, Shown::const_iterator other) const {
        if (other != taken_.end())
            notes_->add(fmt::format("volume {}: overlapping paths: {} with {}", volume_, own,
                                    other->second));
    }

    std::string volume_;
    bool shows_sources_;
    Notes* notes_;
    Shown taken_;
};

template <class Items>
void take_all(const Items& items, const std::string& source, Files* files) {
    for (const auto& item : items)
        files->take(item.path(), source);
}

std::string named(const char* kind, const std::string& name) {
    return fmt::format("{} \"{}\"", kind, name);
}

void warn_of_projected(const core::Volume& volume, Notes* notes) {
    const std::string name = fmt::format("\"{}\" (Projected)", volume.name());
    Files files(name, true, notes);
    for (const auto& source : volume.volumesource().projected().sources()) {
        const auto& map = source.configmap();
        const auto& secret = source.secret();
        take_all(map.items(), named("ConfigMap", map.localobjectreference().name()), &files);
        take_all(secret.items(), named("Secret", secret.localobjectreference().name()), &files);
        take_all(source.downwardapi().items(), "DownwardAPI", &files);
        files.take(source.serviceaccounttoken().path(), "ServiceAccountToken");
        const auto& bundle = source.clustertrustbundle();
        files.take(bundle.path(), named("ClusterTrustBundle",
                                        bundle.has_name() ? bundle.name() : bundle.signername()));
        files.take(source.podcertificate().certificatechainpath(), "PodCertificate chain");
        files.take(source.podcertificate().keypath(), "PodCertificate key");
        files.take(source.podcertificate().credentialbundlepath(),
                   "PodCertificate credential bundle");
        if (source.ByteSizeLong() == 0)
            notes->add(fmt::format("volume {} has no sources provided", name));
    }
}

void warn_of_files(const core::Volume& volume, Notes* notes) {
    const auto& v = volume.volumesource();
    const auto look = [&](const auto& items, const std::string& kind) {
        Files files(fmt::format("\"{}\" ({})", volume.name(), kind), false, notes);
        take_all(items, "", &files);
    };
    if (v.has_configmap())
        look(v.configmap().items(),
             named("ConfigMap", v.configmap().localobjectreference().name()));
    if (v.has_secret()) look(v.secret().items(), named("Secret", v.secret().secretname()));
    if (v.has_downwardapi()) look(v.downwardapi().items(), "DownwardAPI");
    if (v.has_projected()) warn_of_projected(volume, notes);
}

}  // namespace

void warn_of_volumes(const core::PodSpec& pod, const Place& spec, Notes* notes) {
    for (int i = 0; i < pod.volumes_size(); ++i) {
        const auto& v = pod.volumes(i).volumesource();
        const Place at = (spec / "volumes")[i];
        warn_of_age(v, at, notes);
        warn_of_fractions(
            v.ephemeral().volumeclaimtemplate().spec().resources().requests(),
            at / "ephemeral" / "volumeClaimTemplate" / "spec" / "resources" / "requests", notes);
        warn_of_files(pod.volumes(i), notes);
    }
}

}  // namespace kinds
