#include "apiserver/operations/bind.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/release.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/registry/identity.h"
#include "base/clock.h"
#include "api/kinds/kind.h"

namespace apiserver {

namespace core = api::core;

namespace {

const api::ResourceInfo& pods() {
    return api::resource_of<core::Pod>();
}

base::Status may_bind(const core::Pod& pod, const core::Binding& binding) {
    const std::string& name = pod.metadata().name();
    const auto refuse = [&](const std::string& why) {
        return api::conflict("pods/binding", name, "pod " + name + why);
    };
    TRY_VOID(check_preconditions(pods(), pod.metadata(), binding.metadata().uid(),
                                 binding.metadata().resourceversion()));
    if (api::is_deleting(pod)) return refuse(" is being deleted, cannot be assigned to a host");
    if (!pod.spec().nodename().empty())
        return refuse(fmt::format(" is already assigned to node \"{}\"", pod.spec().nodename()));
    if (!pod.spec().schedulinggates().empty())
        return refuse(" has non-empty .spec.schedulingGates");
    return {};
}

void merge(const api::Labels& from, api::Labels* into) {
    for (const auto& [key, value] : from)
        (*into)[key] = value;
}

// The node and the condition that says so, in one write.
base::Result<std::unique_ptr<api::Message>> bound(const api::Message& current,
                                                  const core::Binding& binding) {
    TRY_VOID(may_bind(api::as<core::Pod>(current), binding));
    auto out = api::clone(current);
    auto* pod = static_cast<core::Pod*>(out.get());
    pod->mutable_spec()->set_nodename(binding.target().name());
    merge(binding.metadata().annotations(), pod->mutable_metadata()->mutable_annotations());
    if (api::is_enabled("PodTopologyLabelsAdmission"))
        merge(binding.metadata().labels(), pod->mutable_metadata()->mutable_labels());
    if (api::is_enabled("ClearingNominatedNodeNameAfterBinding"))
        pod->mutable_status()->clear_nominatednodename();
    api::set_condition(pod->mutable_status()->mutable_conditions(), "PodScheduled", "True", "", "",
                       base::system_now());
    pod->mutable_metadata()->clear_resourceversion();
    return out;
}

}  // namespace

base::Task<api::ObjectPtr> bind_pod(Registry& registry, std::string namespace_name,
                                    std::string name, api::ObjectPtr object, WriteContext context) {
    const AdmittedWrite request{&pods(),        "binding",           "CREATE", name,
                                namespace_name, api::clone(*object), nullptr};
    CO_TRY_VOID(co_await registry.admission().admit_request(request, context));
    object = request.object;
    // Upstream answers this as if it were its own fault: clients look for the text alone.
    if (const auto errors = kinds::validate_create(api::resource_of<core::Binding>(), *object);
        !errors.empty())
        co_return api::unclassified(kinds::text_of(errors));
    CO_TRY_VOID(co_await registry.admission().confirm_request(request, context));
    Registry::Transform assign = [object](const api::Message& current) {
        return bound(current, api::as<core::Binding>(*object));
    };
    co_return co_await registry.update(pods(), namespace_name, name, "binding", std::move(assign),
                                       context);
}

}  // namespace apiserver
