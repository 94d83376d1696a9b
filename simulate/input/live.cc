#include <fmt/format.h>

#include "api/client/http_client.h"
#include "api/client/kubeconfig.h"
#include "api/client/query.h"
#include "api/codec/json.h"
#include "api/status.h"
#include "base/blocking.h"
#include "base/counted.h"
#include "simulate/input/sources.h"

namespace simulate {
namespace {

constexpr std::chrono::minutes kPageTimeout{1};

struct Listed {
    const char* version;
    const char* resource;
    bool is_new = false;       // a supported cluster may not serve it
    bool is_optional = false;  // the verdict is sound without it
};
// Pods come before their owners and volumes, so that a new pod does not lack them.
constexpr Listed kListed[] = {
    {"api/v1", "pods"},
    {"api/v1", "nodes"},
    {"api/v1", "namespaces"},
    {"api/v1", "services"},
    {"api/v1", "replicationcontrollers"},
    {"api/v1", "resourcequotas"},
    {"api/v1", "limitranges"},
    {"api/v1", "persistentvolumeclaims"},
    {"api/v1", "persistentvolumes"},
    {"apis/apps/v1", "replicasets"},
    {"apis/apps/v1", "controllerrevisions"},
    {"apis/apps/v1", "deployments"},
    {"apis/apps/v1", "statefulsets"},
    {"apis/apps/v1", "daemonsets"},
    {"apis/batch/v1", "jobs"},
    {"apis/batch/v1", "cronjobs"},
    {"apis/autoscaling/v2", "horizontalpodautoscalers"},
    {"apis/policy/v1", "poddisruptionbudgets"},
    {"apis/scheduling.k8s.io/v1", "priorityclasses"},
    {"apis/node.k8s.io/v1", "runtimeclasses"},
    {"apis/storage.k8s.io/v1", "storageclasses"},
    {"apis/storage.k8s.io/v1", "csinodes"},
    {"apis/storage.k8s.io/v1", "csidrivers"},
    {"apis/storage.k8s.io/v1", "csistoragecapacities"},
    {"apis/admissionregistration.k8s.io/v1", "mutatingwebhookconfigurations"},
    {"apis/admissionregistration.k8s.io/v1", "validatingwebhookconfigurations"},
    {"apis/networking.k8s.io/v1", "ingresses", false, true},
    {"apis/karpenter.sh/v1", "nodepools", true, true},
    {"apis/resource.k8s.io/v1", "deviceclasses", true},
    {"apis/resource.k8s.io/v1", "resourceslices", true},
    {"apis/resource.k8s.io/v1", "resourceclaims", true},
    {"apis/resource.k8s.io/v1", "resourceclaimtemplates", true},
};

base::Task<void> list_all(std::shared_ptr<api::Client> client, std::string prefix,
                          const Progress* progress, Input* input) {
    for (const Listed& listed : kListed) {
        std::string next;
        for (int limit = 500;;) {
            (*progress)(static_cast<double>(&listed - kListed) / std::size(kListed),
                        fmt::format("listing {}, {} so far", listed.resource,
                                    base::counted(input->seen, "object")));
            auto path =
                fmt::format("{}/{}/{}?limit={}", prefix, listed.version, listed.resource, limit);
            api::add_query(&path, "continue", next);
            auto page = co_await client->get_json(std::move(path));
            // The client limits the bytes and the elements of a response.
            if (!page && limit > 1 &&
                (page.error().code == base::Code::kResourceExhausted ||
                 page.error().code == base::Code::kInvalidArgument)) {
                limit /= 4;
                continue;
            }
            if (!page) {
                const int code = api::http_status(page.error());
                if (&listed == kListed || (code != 403 && code != 404))
                    co_return page.error().with_context(fmt::format("list {}", listed.resource));
                if (!listed.is_optional && (code == 403 || !listed.is_new))
                    input->caveats.doubt(Doubt::kUnreadable,
                                         fmt::format("{} (HTTP {})", listed.resource, code));
                break;
            }
            next = api::string_at(*page, "/metadata/continue");
            CO_TRY_VOID(input->add(std::move(*page), listed.resource));
            if (next.empty()) break;
        }
    }
    co_return base::Status();
}

}  // namespace

base::Status read_live(const LiveCluster& cluster, const Progress& progress, Input* input) {
    TRY(auto config, api::read_user_kubeconfig(cluster.kubeconfig, cluster.context));
    config.client.user_agent = "coxswain-simulate";
    const auto listed = base::run_blocking<void>([&](base::Loop& loop) {
        return list_all(
            api::make_http_client(loop, config.client, kPageTimeout, {config.impersonation}),
            config.path_prefix, &progress, input);
    });
    if (!listed) return listed.error().with_context("--kubeconfig " + cluster.kubeconfig);
    return {};
}

}  // namespace simulate
