// VolumeRestrictions: disks that one node or one pod alone may have are not given to a second one.

#include <algorithm>

#include "scheduler/plugins/claims.h"

namespace scheduler {
namespace {

using api::core::RBDVolumeSource;
using api::core::VolumeSource;

bool same_image(const RBDVolumeSource& a, const RBDVolumeSource& b) {
    if (a.pool() != b.pool() || a.image() != b.image()) return false;
    const bool a_has_fewer = a.monitors_size() < b.monitors_size();
    const auto& fewer = (a_has_fewer ? a : b).monitors();
    const std::set<std::string_view> known(fewer.begin(), fewer.end());
    return std::ranges::any_of((a_has_fewer ? b : a).monitors(),
                               [&](const auto& monitor) { return known.contains(monitor); });
}

// Whether both are the same disk, which cannot be on a node twice.
bool clash(const VolumeSource& a, const VolumeSource& b) {
    const auto one_writes = [](const auto& x, const auto& y) {
        return !x.readonly() || !y.readonly();
    };
    if (a.has_gcepersistentdisk() && b.has_gcepersistentdisk())
        return a.gcepersistentdisk().pdname() == b.gcepersistentdisk().pdname() &&
               one_writes(a.gcepersistentdisk(), b.gcepersistentdisk());
    if (a.has_awselasticblockstore() && b.has_awselasticblockstore())
        return a.awselasticblockstore().volumeid() == b.awselasticblockstore().volumeid();
    if (a.has_iscsi() && b.has_iscsi())
        return a.iscsi().iqn() == b.iscsi().iqn() && one_writes(a.iscsi(), b.iscsi());
    if (a.has_rbd() && b.has_rbd())
        return same_image(a.rbd(), b.rbd()) && one_writes(a.rbd(), b.rbd());
    return false;
}

std::vector<const VolumeSource*> disks_of(const PodInfo& pod) {
    std::vector<const VolumeSource*> out;
    for (const auto& volume : pod.pod->spec().volumes()) {
        const auto& source = volume.volumesource();
        if (source.has_gcepersistentdisk() || source.has_awselasticblockstore() ||
            source.has_iscsi() || source.has_rbd())
            out.push_back(&source);
    }
    return out;
}

bool has_one_of(const PodInfo& pod, const std::vector<const VolumeSource*>& disks) {
    const auto& volumes = pod.pod->spec().volumes();
    return std::any_of(disks.begin(), disks.end(), [&](const auto* disk) {
        return std::any_of(volumes.begin(), volumes.end(),
                           [&](const auto& volume) { return clash(*disk, volume.volumesource()); });
    });
}

bool shares_claim(const PodShape& pod, const std::string& namespace_name,
                  const std::string& claim) {
    return pod.namespace_name == namespace_name && pod.claims.contains(claim);
}

// Of the pod's claims, those that one pod at a time may use.
std::vector<std::string> exclusive_claims(const PodInfo& pod, const Objects& objects) {
    std::vector<std::string> out;
    for (const auto& claim : claims_of(pod, objects)) {
        const auto& modes = claim->spec().accessmodes();
        if (std::find(modes.begin(), modes.end(), "ReadWriteOncePod") != modes.end())
            out.push_back(claim->metadata().name());
    }
    return out;
}

class Restrictions final : public NodeFilter {
  public:
    Restrictions(const PodInfo& pod, const Cluster& cluster)
        : namespace_name_(pod.namespace_name()),
          disks_(disks_of(pod)),
          claims_(exclusive_claims(pod, cluster.objects())) {
        for (const auto& claim : claims_) {
            const PodQuery query{"claim " + claim, namespace_name_,
                                 [ns = namespace_name_, claim](const PodShape& other) {
                                     return shares_claim(other, ns, claim);
                                 }};
            const auto counts = cluster.count(query);
            for (const auto slot : counts->occupied())
                users_ += counts->at(slot);
        }
    }
    bool cares() const { return !disks_.empty() || !claims_.empty(); }

    Verdict check(const NodeInfo& node) const override {
        if (!disks_.empty())
            for (const auto& other : node.pods())
                if (has_one_of(*other, disks_))
                    return Verdict::taken("node(s) had no available disk");
        if (users_ > 0)
            return Verdict::taken(
                "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access "
                "mode already in-use by another pod");
        return {};
    }
    void change(const PodInfo& pod, const NodeInfo&, int sign) override {
        for (const auto& claim : claims_)
            if (shares_claim(*pod.shape, namespace_name_, claim)) users_ += sign;
    }

  private:
    const std::string& namespace_name_;
    std::vector<const VolumeSource*> disks_;
    std::vector<std::string> claims_;
    int users_ = 0;  // of these claims, on all nodes
};

class VolumeRestrictions final : public FilterPlugin {
  public:
    std::string_view name() const override { return "VolumeRestrictions"; }
    unsigned wakes_on() const override {
        return Change::kNodeAdded | Change::kPodRemoved | Change::kVolume;
    }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster&) const override {
        if (change.kind == Change::kNodeAdded) return true;
        if (change.kind == Change::kVolume) return brings_claim(change, pod);
        const auto disks = disks_of(pod);
        if (disks.size() > std::size_t{kMaxListSize}) return false;
        return has_one_of(*change.pod, disks) ||
               std::any_of(pod.shape->claims.begin(), pod.shape->claims.end(),
                           [&](const auto& claim) {
                               return shares_claim(*change.pod->shape, pod.namespace_name(), claim);
                           });
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        if (disks_of(pod).size() + exclusive_claims(pod, cluster.objects()).size() >
            std::size_t{kMaxListSize})
            return too_many("inline disks and ReadWriteOncePod claims");
        auto filter = std::make_unique<Restrictions>(pod, cluster);
        if (!filter->cares()) return {};
        return FilterSetup(std::move(filter));
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_volume_restrictions(std::string_view) {
    return std::make_shared<VolumeRestrictions>();
}

}  // namespace scheduler
