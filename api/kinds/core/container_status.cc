#include "api/kinds/core/container_status.h"

#include <algorithm>
#include <map>
#include <set>

#include "api/proto/core_v1_pod.pb.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

using Statuses = google::protobuf::RepeatedPtrField<core::ContainerStatus>;
// By their names.
using Containers = std::map<std::string_view, const core::Container*>;

Containers by_name(const google::protobuf::RepeatedPtrField<core::Container>& containers) {
    Containers out;
    for (const auto& c : containers)
        out.emplace(c.name(), &c);
    return out;
}

const core::Container* find(const Containers& containers, const std::string& name) {
    const auto found = containers.find(name);
    return found == containers.end() ? nullptr : found->second;
}

// --- ended containers

bool applies(const core::ContainerRestartRule& rule, std::int32_t exit_code) {
    const auto& codes = rule.exitcodes();
    const bool listed = std::ranges::find(codes.values(), exit_code) != codes.values().end();
    return codes.operator_() == "In" ? listed : !listed;
}

// One container can make all of them begin again.
bool may_restart_all(const core::PodSpec& pod) {
    const auto asks = [](const core::Container& c) {
        return std::ranges::any_of(c.restartpolicyrules(), [](const auto& rule) {
            return rule.action() == "RestartAllContainers";
        });
    };
    return std::ranges::any_of(pod.containers(), asks) ||
           std::ranges::any_of(pod.initcontainers(), asks);
}

// `c`: null where the pod has none of that name.
bool may_restart(const core::PodSpec& pod, const core::Container* c, std::int32_t exit_code) {
    if (c != nullptr && std::ranges::any_of(c->restartpolicyrules(), [&](const auto& rule) {
            return applies(rule, exit_code);
        }))
        return true;
    const std::string& policy =
        c != nullptr && c->has_restartpolicy() ? c->restartpolicy() : pod.restartpolicy();
    return policy == "Always" || (policy == "OnFailure" && exit_code != 0);
}

// `may`: whether one that has ended may begin again, by its old status.
template <class May>
void check_ends(const Statuses& now, const Statuses& old, const Place& at, May may) {
    std::set<std::string_view> going;
    for (const auto& status : now)
        if (!status.state().has_terminated()) going.insert(status.name());
    for (int i = 0; i < old.size(); ++i)
        if (old[i].state().has_terminated() && going.contains(old[i].name()) && !may(old[i]))
            (at[i] / "state").forbidden("may not be transitioned to non-terminated state");
}

// --- what they have

void check_user(const core::ContainerStatus& status, bool windows, const Place& at) {
    constexpr std::int64_t kMostUser = 4294967295;
    if (!status.user().has_linux()) return;
    const auto& user = status.user().linux();
    if (windows) return at.forbidden("cannot be set for a windows pod");
    (at / "uid").is_within(user.uid(), 0, kMostUser);
    (at / "gid").is_within(user.gid(), 0, kMostId);
    for (int i = 0; i < user.supplementalgroups_size(); ++i)
        (at / "supplementalGroups")[i].is_within(user.supplementalgroups(i), 0, kMostId);
}

// By container, or "" for all of them: "claim:NAME/REQUEST".
using Claims = std::set<std::pair<std::string_view, std::string>>;

Claims claims_of(const Containers& containers, const core::PodStatus& status) {
    Claims out;
    const auto add = [&](std::string_view user, const std::string& claim, const std::string& part) {
        out.emplace(user, "claim:" + claim + (part.empty() ? "" : "/" + part));
    };
    for (const auto& [name, container] : containers)
        for (const auto& claim : container->resources().claims())
            add(name, claim.name(), claim.request());
    const auto& extended = status.extendedresourceclaimstatus();
    // No claim has a longer name, and each mapping would copy it.
    constexpr std::size_t kLongestName = 253;
    if (extended.resourceclaimname().size() > kLongestName) return out;
    for (const auto& mapping : extended.requestmappings())
        add("", extended.resourceclaimname(), mapping.requestname());
    return out;
}

void check_health(const core::ResourceStatus& resource, const Place& at) {
    constexpr std::size_t kLongest = 1024;
    std::set<std::string_view> ids;
    for (int i = 0; i < resource.resources_size(); ++i) {
        const auto& one = resource.resources(i);
        if (!ids.insert(one.resourceid()).second)
            (at[i] / "resourceID").duplicate(one.resourceid());
        (at[i] / "health").is_one_of(one.health(), {"Healthy", "Unhealthy", "Unknown"});
        if (!one.has_message()) continue;
        if (one.message().empty()) (at[i] / "message").required("must be non-empty if specified");
        if (one.message().size() > kLongest) (at[i] / "message").too_long(kLongest);
    }
}

void check_allocated(const core::ContainerStatus& status, const core::Container* c,
                     const Claims& claims, const Place& at) {
    for (int i = 0; i < status.allocatedresourcesstatus_size(); ++i) {
        const auto& resource = status.allocatedresourcesstatus(i);
        const std::string& name = resource.name();
        const Place place = at[i] / "name";
        if (c != nullptr && name.starts_with("claim:")) {
            if (!claims.contains({c->name(), name}) && !claims.contains({"", name}))
                place.invalid(name,
                              "must match one of the container's resource claims as "
                              "'claim:<claimName>/<requestName>' when "
                              "container.resources.claims[*].request is set or "
                              "'claim:<claimName>' when it is empty");
        } else if (c != nullptr && !c->resources().requests().contains(name)) {
            place.invalid(name, "must match one of the container's resource requests");
        }
        check_health(resource, at[i] / "resources");
    }
}

void check_images(const core::ContainerStatus& status, const Place& at) {
    constexpr std::size_t kLongest = 256;
    for (int i = 0; i < status.volumemounts_size(); ++i) {
        if (!status.volumemounts(i).volumestatus().has_image()) continue;
        const std::string& ref = status.volumemounts(i).volumestatus().image().imageref();
        const Place place = at[i] / "volumeStatus" / "imageVolumeStatus" / "imageRef";
        if (ref.empty()) place.required("imageRef must not be empty");
        if (ref.size() > kLongest) place.too_long(kLongest);
    }
}

// `containers`: null: ephemeral ones, which are given nothing.
void check_list(const Statuses& statuses, const Containers* containers, const core::Pod& pod,
                const Place& at) {
    const Claims claims = containers == nullptr ? Claims() : claims_of(*containers, pod.status());
    for (int i = 0; i < statuses.size(); ++i) {
        const auto& status = statuses[i];
        const Place allocated = at[i] / "allocatedResourcesStatus";
        check_user(status, pod.spec().os().name() == "windows", at[i] / "user" / "linux");
        if (containers != nullptr)
            check_allocated(status, find(*containers, status.name()), claims, allocated);
        else if (!status.allocatedresourcesstatus().empty())
            allocated.forbidden("must not be specified in container status");
        check_images(status, at[i] / "volumeMounts");
    }
}

}  // namespace

void check_container_statuses(const core::Pod& pod, const core::Pod& old, const Place& at) {
    const auto& status = pod.status();
    const auto& before = old.status();
    const auto& spec = old.spec();
    const Place main = at / "containerStatuses";
    const Place init = at / "initContainerStatuses";
    const Place ephemeral = at / "ephemeralContainerStatuses";
    const Containers containers = by_name(spec.containers());
    const Containers init_containers = by_name(spec.initcontainers());
    const auto may = [&spec](const Containers& all) {
        return [&spec, &all](const core::ContainerStatus& ended) {
            return may_restart(spec, find(all, ended.name()),
                               ended.state().terminated().exitcode());
        };
    };
    if (!may_restart_all(spec)) {
        check_ends(status.containerstatuses(), before.containerstatuses(), main, may(containers));
        check_ends(status.initcontainerstatuses(), before.initcontainerstatuses(), init,
                   may(init_containers));
    }
    check_ends(status.ephemeralcontainerstatuses(), before.ephemeralcontainerstatuses(), ephemeral,
               [](const auto&) { return false; });
    check_list(status.containerstatuses(), &containers, pod, main);
    check_list(status.initcontainerstatuses(), &init_containers, pod, init);
    check_list(status.ephemeralcontainerstatuses(), nullptr, pod, ephemeral);
}

}  // namespace kinds
