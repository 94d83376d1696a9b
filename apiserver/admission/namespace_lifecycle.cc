// NamespaceLifecycle: nothing is made in a namespace that is not there or is going away, and some
// namespaces stay.

#include <algorithm>

#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/plugin.h"

namespace apiserver {

namespace core = api::core;

namespace {

constexpr std::string_view kImmortal[] = {"default", "kube-system", "kube-public"};

}  // namespace

base::Task<void> check_namespace(Admitting write) {
    if (!write.resource.namespaced) co_return base::Status();
    const std::string& name = write.write.namespace_name;
    const auto& info = api::resource_of<core::Namespace>();
    auto& cache = write.caches().of(info);
    auto found = cache.find(info.storage_key("", name));
    if (!found) {
        // It may have been made on another API server a moment ago.
        CO_TRY_VOID(co_await write.caches().wait_fresh());
        found = cache.find(info.storage_key("", name));
    }
    if (!found) co_return api::not_found("namespaces", name);
    const auto ns = api::as<core::Namespace>(found->pinned_object());
    if (ns && api::is_deleting(*ns))
        co_return api::namespace_terminating(write.resource.qualified(), write.write.name, name);
    co_return base::Status();
}

base::Status check_immortal(const Admitting& write) {
    if (std::ranges::find(kImmortal, write.write.name) == std::end(kImmortal)) return {};
    return write.refuse("this namespace may not be deleted");
}

}  // namespace apiserver
