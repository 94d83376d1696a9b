#include "test/cluster_sim/state.h"

#include "api/codec/envelope.h"
#include "api/schema/custom_resource.h"
#include "api/selector.h"
#include "api/volume_binding.h"

namespace cluster_sim {
namespace {

void append_difference(const std::string& path, const boost::json::value& before,
                       const boost::json::value& after, std::string* out) {
    if (before == after || path.ends_with("resourceVersion")) return;
    if (!before.is_object() || !after.is_object()) {
        *out += " " + path + "=" + api::json_text(after);
        return;
    }
    auto old = before.get_object();
    for (const auto& field : after.get_object())
        append_difference(path + "." + field.key_c_str(), old[field.key()], field.value(), out);
    for (const auto& field : old)
        if (!after.get_object().contains(field.key()))
            *out += " " + path + "." + field.key_c_str() + "=null";
}

// `Source` is a PV's or a pod's. Deliberately independent of the controller's translation.
template <class Source>
std::string in_tree_name(const Source& source) {
    if (source.has_awselasticblockstore())
        return "kubernetes.io/csi/ebs.csi.aws.com^" + source.awselasticblockstore().volumeid();
    if (!source.has_iscsi()) return "";
    const auto& iscsi = source.iscsi();
    return fmt::format("kubernetes.io/iscsi/{}:{}:{}", iscsi.targetportal(), iscsi.iqn(),
                       iscsi.lun());
}

}  // namespace

const api::ResourceInfo* resource_named(std::string_view kind) {
    static const api::CustomResource kWidget = [] {
        api::apiextensions::CustomResourceDefinition crd;
        CHECK(api::from_json(R"({"spec":{"group":"example.com","scope":"Namespaced",
            "names":{"plural":"widgets"},"versions":[{"name":"v1","storage":true}]},
            "status":{"acceptedNames":{"plural":"widgets","kind":"Widget"}}})",
                             &crd)
                  .has_value());
        return api::CustomResource(crd, 0);
    }();
    for (const auto& resource : api::all_resources())
        if (resource.kind == kind && resource.api_version() == resource.storage_version)
            return &resource;
    return kind == "Widget" ? &kWidget.info() : nullptr;
}

std::string Change::describe() const {
    const char* verb = !before ? " creates " : !after ? " removes " : " updates ";
    std::string out = (actor.empty() ? "apiserver" : actor) + verb + what();
    if (before && after) append_difference("", api::to_value(*before), api::to_value(*after), &out);
    return out;
}

std::optional<Change> State::apply(std::string_view key, std::optional<std::string_view> value,
                                   std::int64_t revision) {
    if (!value) {
        const auto last = last_.extract(std::string(key));
        if (!last) return std::nullopt;
        kinds_[last.mapped().kind].erase(api::key_of(last.mapped().object()));
        return Change{last.mapped().kind, last.mapped().after, nullptr};
    }
    const auto envelope = api::decode_envelope(*value);
    const auto type = envelope ? envelope->type : api::peek_type(*value).value_or(api::TypeMeta());
    const auto* resource = resource_named(type.kind);
    if (resource == nullptr || !key.starts_with(resource->storage_prefix)) return std::nullopt;
    const std::shared_ptr<api::Message> object(resource->prototype().New());
    CHECK(envelope ? object->ParseFromString(std::string(envelope->raw))
                   : api::from_json(*value, object.get()).has_value());
    api::mutable_meta(object.get())->set_resourceversion(std::to_string(revision));
    api::mutable_meta(object.get())->clear_managedfields();
    last_[std::string(key)] = {type.kind, nullptr, object};
    return Change{type.kind, std::exchange(kinds_[type.kind][api::key_of(*object)], object),
                  object};
}

const State::Objects& State::of(std::string_view kind) const {
    static const Objects kNone;
    const auto found = kinds_.find(kind);
    return found == kinds_.end() ? kNone : found->second;
}

api::ObjectPtr State::find(std::string_view kind, const std::string& key) const {
    const auto& objects = of(kind);
    const auto found = objects.find(key);
    return found == objects.end() ? nullptr : found->second;
}

api::ObjectPtr State::named(std::string_view kind, const std::string& name) const {
    const auto found = find(kind, name);
    return found ? found : find(kind, api::key_of(kNamespace, name));
}

api::ObjectPtr State::owner(const api::meta::OwnerReference& reference) const {
    const auto found = named(reference.kind(), reference.name());
    return found && api::meta_of(*found).uid() == reference.uid() ? found : nullptr;
}

std::optional<std::set<std::string>> State::volumes_of(const Pod& pod) const {
    std::set<std::string> out;
    for (const auto& volume : pod.spec().volumes()) {
        out.insert(in_tree_name(volume.volumesource()));
        const auto name = api::claim_name_of(pod, volume);
        if (name.empty()) continue;
        const auto pvc = get<Pvc>(name);
        const auto pv = pvc ? get<Pv>(pvc->spec().volumename()) : nullptr;
        if (!pv || pvc->status().phase() != "Bound" ||
            pv->spec().claimref().uid() != pvc->metadata().uid() ||
            (volume.volumesource().has_ephemeral() &&
             !api::is_controlled_by(*pvc, pod.metadata().uid())))
            return std::nullopt;
        out.insert(unique_name(pv->spec()));
    }
    out.erase("");
    return out;
}

std::string unique_name(const api::core::PersistentVolumeSpec& volume) {
    const auto& source = volume.persistentvolumesource();
    if (!source.has_csi()) return in_tree_name(source);
    return "kubernetes.io/csi/" + source.csi().driver() + "^" + source.csi().volumehandle();
}

bool selects(const PodDisruptionBudget& budget, const Pod& pod) {
    const auto selector = api::LabelSelector::from(budget.spec().selector());
    return budget.spec().has_selector() && selector && selector->matches(pod.metadata().labels());
}

bool is_attached(const Node& node, const std::string& volume) {
    return std::ranges::count(node.status().volumesattached(), volume,
                              &api::core::AttachedVolume::name) > 0;
}

}  // namespace cluster_sim
