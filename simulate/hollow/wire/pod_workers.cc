#include "simulate/hollow/wire/pod_workers.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "api/conditions.h"
#include "api/pod.h"
#include "api/proto/authentication_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/references.h"
#include "api/util.h"
#include "simulate/hollow/hollow_objects.h"
#include "simulate/hollow/wire/encoding.h"

namespace tools::wire {
namespace {

// Field numbers of ObjectMeta and PodStatus.
constexpr int kNameField = 1;
constexpr int kNamespaceField = 3;
constexpr int kUidField = 5;
constexpr int kDeletionTimestampField = 9;
constexpr int kPhaseField = 1;
constexpr int kPodConditionsField = 2;
constexpr int kPodIpField = 6;

constexpr std::chrono::minutes kSourceWatchTimeout{30};
constexpr std::uint32_t kIpsPerNode = 254;

// 0 if `text` is no number.
std::int64_t to_number(std::string_view text) {
    std::int64_t out = 0;
    std::from_chars(text.data(), text.data() + text.size(), out);
    return out;
}

std::int64_t version_in(std::string_view object) {
    return to_number(field(field(object, kMetadataField), kResourceVersionField));
}

WallTime creation_time(const api::core::Pod& pod) {
    const std::int64_t micros = to_number(api::annotation(pod, kCreatedAt));
    const auto now = std::chrono::floor<std::chrono::microseconds>(api::wall_now());
    if (micros > 0 && micros <= now.time_since_epoch().count())
        return WallTime(std::chrono::microseconds(micros));
    return api::from_time(pod.metadata().creationtimestamp());
}

bool is_evicted(const api::core::Pod& pod) {
    return api::is_condition_true(pod.status().conditions(), "DisruptionTarget");
}

}  // namespace

struct PodWorkers::Worker {
    std::string path() const {
        return fmt::format("/api/v1/namespaces/{}/pods/{}", namespace_name, name);
    }

    std::string namespace_name;
    std::string name;
    std::string uid;
    std::string ip;
    std::vector<Sources::iterator> sources;
    std::optional<WallTime> created;  // set while its startup is being measured
    base::SteadyTime tokens_due;
    std::int64_t written_version = 0;  // watch events up to it are not news
    std::int64_t unready_version = 0;  // of the last event that showed the pod not Ready
    bool is_listed = false;            // seen since the last list began
    bool is_busy = false;              // work() runs
    bool has_sources = false;
    bool has_started = false;  // its containers
    bool is_running = false;   // counted in Stats::pods
    bool is_deleting = false;
    bool is_stopping = false;
    bool is_finished = false;  // no request is left to make
};

PodWorkers::PodWorkers(Connection& connection, EventRecorder& events, const std::string& node,
                       int index)
    : connection_(connection),
      events_(events),
      index_(index),
      pods_(connection, {.path = "/api/v1/pods?fieldSelector=spec.nodeName%3D" + node + "&",
                         .on_object = std::bind_front(&PodWorkers::on_pod, this),
                         .on_list = std::bind_front(&PodWorkers::on_list, this)}) {}

void PodWorkers::on_pod(std::string_view object, bool deleted) {
    const auto metadata = field(object, kMetadataField);
    const auto status = field(object, kStatusField);
    const auto uid = field(metadata, kUidField);
    auto found = workers_.find(uid);
    if (deleted) {
        if (found == workers_.end()) return;
        forget(found->second.get());
        workers_.erase(found);
        return;
    }
    const bool is_new = found == workers_.end();
    if (is_new) found = workers_.emplace(uid, std::make_shared<Worker>()).first;
    Worker& worker = *found->second;
    if (is_new) {
        worker.namespace_name = field(metadata, kNamespaceField);
        worker.name = field(metadata, kNameField);
        worker.uid = uid;
        worker.ip = field(status, kPodIpField);
    }
    worker.is_listed = true;
    const bool is_ready_now = is_ready(object, kPodConditionsField);
    if (!is_ready_now) worker.unready_version = version_in(object);
    if (worker.created && field(status, kPhaseField) == "Running")
        connection_.fleet().stats.startup.add(api::wall_now() - *std::exchange(worker.created, {}));
    if (!field(metadata, kDeletionTimestampField).empty()) {
        worker.is_deleting = true;
        // This also ends the wait for a ConfigMap or Secret that is not readable.
        drop_sources(&worker);
    }
    if (is_new || worker.is_deleting || worker.unready_version > worker.written_version)
        wake(found->second);
}

// Forgets the pods that were deleted while there was no watch.
void PodWorkers::on_list(bool complete) {
    std::erase_if(workers_, [&](const auto& entry) {
        const bool is_listed = std::exchange(entry.second->is_listed, false);
        if (!complete || is_listed) return false;
        forget(entry.second.get());
        return true;
    });
}

void PodWorkers::forget(Worker* worker) {
    worker->is_finished = true;
    set_running(worker, false);
    drop_sources(worker);
}

void PodWorkers::wake(const WorkerPtr& worker) {
    if (worker->is_finished || std::exchange(worker->is_busy, true)) return;
    connection_.fleet().tasks.spawn("pod", work(worker));
}

void PodWorkers::set_running(Worker* worker, bool running) {
    connection_.fleet().stats.pods += int{running} - int{worker->is_running};
    worker->is_running = running;
}

void PodWorkers::refresh_tokens() {
    const auto now = connection_.fleet().now();
    for (const auto& [uid, worker] : workers_)
        if (worker->tokens_due <= now) wake(worker);
}

void PodWorkers::for_each_watch(void (Reflector::*action)()) {
    std::invoke(action, pods_);
    for (auto& [path, source] : sources_)
        std::invoke(action, *source.reflector);
}

base::Awaitable<void> PodWorkers::synced() {
    co_await pods_.synced();
    // Sources come and go meanwhile, so no iterator is kept.
    for (std::string path;;) {
        const auto next = sources_.upper_bound(path);
        if (next == sources_.end()) co_return;
        path = next->first;
        co_await next->second.reflector->synced();
    }
}

void PodWorkers::add_sources(Worker* worker, const api::core::Pod& pod) {
    if (worker->is_finished || worker->is_deleting || std::exchange(worker->has_sources, true))
        return;
    const auto add = [&](const char* resource, const std::string& name, int immutable_field) {
        const auto entry = sources_
                               .try_emplace(fmt::format(
                                   "/api/v1/namespaces/{}/{}?fieldSelector=metadata.name%3D{}&",
                                   worker->namespace_name, resource, net::percent_encode(name)))
                               .first;
        worker->sources.push_back(entry);
        Source* const source = &entry->second;
        if (source->users++ > 0) return;
        ReflectorOptions options;
        options.path = entry->first;
        options.min_timeout = kSourceWatchTimeout;
        options.on_object = [source, immutable_field](std::string_view object, bool) {
            if (field(object, immutable_field) == "\1") source->reflector->stop_when_watching();
        };
        source->reflector.emplace(connection_, std::move(options));
    };
    const api::References references = api::references_of(pod.spec());
    for (const auto& name : references.config_maps)
        add("configmaps", name, api::core::ConfigMap::kImmutableFieldNumber);
    for (const auto& secret : references.secrets)
        add("secrets", secret.second, api::core::Secret::kImmutableFieldNumber);
}

void PodWorkers::drop_sources(Worker* worker) {
    for (const auto entry : std::exchange(worker->sources, {}))
        if (--entry->second.users == 0) sources_.erase(entry);
}

// From the node's own /24. With more pods than addresses, some share one.
std::string PodWorkers::free_ip() {
    std::string ip;
    const auto has_it = [&](const auto& entry) { return entry.second->ip == ip; };
    for (std::uint32_t tries = 0; tries < kIpsPerNode; ++tries) {
        ip = hollow_pod_ip(static_cast<std::uint32_t>(index_) * 256 + 1 + next_ip_++ % kIpsPerNode);
        if (std::ranges::none_of(workers_, has_it)) break;
    }
    return ip;
}

void PodWorkers::record(const api::core::Pod& pod, const api::core::Container& container,
                        const char* reason, std::string message) {
    api::core::ObjectReference object;
    object.set_apiversion("v1");
    object.set_kind("Pod");
    object.set_namespace_(pod.metadata().namespace_());
    object.set_name(pod.metadata().name());
    object.set_uid(pod.metadata().uid());
    object.set_resourceversion(pod.metadata().resourceversion());
    object.set_fieldpath("spec.containers{" + container.name() + "}");
    events_.record(object, reason, std::move(message));
}

base::Awaitable<void> PodWorkers::work(WorkerPtr worker) {
    Fleet& fleet = connection_.fleet();
    for (int failures = 0; !worker->is_finished;) {
        base::Status done;
        if (worker->is_deleting)
            done = co_await stop_pod(worker.get());
        else
            done = co_await start_pod(worker.get());
        if (done) {
            if (!worker->is_deleting && worker->unready_version <= worker->written_version) break;
        } else if (!worker->is_finished) {
            fleet.stats.add_error(done.error().with_context(worker->path()));
            const base::Millis pause = fleet.backoff(failures++);
            if (!co_await base::sleep_for(pause)) break;
        }
    }
    worker->is_busy = false;
}

// NotFound, with the worker finished, if the pod is gone or another has its name.
base::Task<void> PodWorkers::get_pod(Worker* worker, api::core::Pod* pod) {
    Request request = get_request(worker->path());
    const auto response = co_await connection_.call(std::move(request));
    if (!response && response.error().code != base::Code::kNotFound) co_return response.error();
    const auto object = response ? unwrap(*response) : std::string_view();
    if (response &&
        (object.empty() || !pod->ParseFromArray(object.data(), static_cast<int>(object.size()))))
        co_return base::internal_error("cannot decode the pod");
    if (!response || pod->metadata().uid() != worker->uid) {
        forget(worker);
        co_return base::not_found("the pod is deleted");
    }
    worker->written_version = version_in(object);
    co_return api::canonicalize(pod->mutable_status());
}

base::Task<void> PodWorkers::report(Worker* worker, api::core::Pod* pod, PodStage stage) {
    PodAddresses addresses;
    addresses.host = hollow_node_ip(index_);
    if (worker->ip.empty()) worker->ip = pod->spec().hostnetwork() ? addresses.host : free_ip();
    addresses.pod = worker->ip;
    Request request;
    request.method = "PATCH";
    request.path = worker->path() + "/status";
    request.body = advance(pod, stage, addresses, api::wall_now());
    if (request.body.empty()) co_return base::Status();
    CO_TRY(const std::string response, co_await connection_.call(std::move(request)));
    worker->written_version = version_in(unwrap(response));
    co_return base::Status();
}

base::Task<void> PodWorkers::request_tokens(Worker* worker, const api::core::Pod* pod) {
    const auto now = connection_.fleet().now();
    auto due = base::SteadyTime::max();
    for (const auto& volume : pod->spec().volumes()) {
        for (const auto& source : volume.volumesource().projected().sources()) {
            if (!source.has_serviceaccounttoken()) continue;
            const auto& wanted = source.serviceaccounttoken();
            api::authentication::TokenRequest token;
            auto* spec = token.mutable_spec();
            if (!wanted.audience().empty()) spec->add_audiences(wanted.audience());
            spec->set_expirationseconds(wanted.expirationseconds());
            auto* bound = spec->mutable_boundobjectref();
            bound->set_apiversion("v1");
            bound->set_kind("Pod");
            bound->set_name(worker->name);
            bound->set_uid(worker->uid);
            const api::TypeMeta type{"authentication.k8s.io/v1", "TokenRequest"};
            Request request = object_request(
                "POST",
                fmt::format("/api/v1/namespaces/{}/serviceaccounts/{}/token",
                            worker->namespace_name, pod->spec().serviceaccountname()),
                type, token);
            CO_TRY_VOID(co_await connection_.call(std::move(request)));
            due = std::min(due, now + std::chrono::seconds(wanted.expirationseconds() * 4 / 5));
        }
    }
    worker->tokens_due = due;
    co_return base::Status();
}

// Skips the steps that are done, so it also refreshes tokens and restores a status that another
// client has changed.
base::Task<void> PodWorkers::start_pod(Worker* worker) {
    Fleet& fleet = connection_.fleet();
    api::core::Pod pod;
    CO_TRY_VOID(co_await get_pod(worker, &pod));
    if (api::is_terminal(pod)) {
        set_running(worker, false);
        drop_sources(worker);
        worker->tokens_due = base::SteadyTime::max();
        co_return base::Status();
    }
    const bool is_pending = pod.status().phase() != "Running";
    if (is_pending) worker->created = creation_time(pod);
    add_sources(worker, pod);
    if (pod.status().containerstatuses().empty())
        CO_TRY_VOID(co_await report(worker, &pod, PodStage::kCreating));
    for (std::size_t i = 0; is_pending && i < worker->sources.size(); ++i)
        co_await worker->sources[i]->second.reflector->synced();
    if (worker->tokens_due <= fleet.now()) CO_TRY_VOID(co_await request_tokens(worker, &pod));
    if (is_pending) {
        if (fleet.start_delay.count() > 0) CO_TRY_VOID(co_await base::sleep_for(fleet.start_delay));
        if (worker->is_deleting || worker->is_finished) co_return base::Status();
        bool has_probe = false;
        for (const auto& container : pod.spec().containers()) {
            has_probe |= container.has_readinessprobe();
            if (worker->has_started) continue;
            record(pod, container, "Pulled",
                   "Container image \"" + container.image() + "\" already present on machine");
            record(pod, container, "Created", "Created container: " + container.name());
            record(pod, container, "Started", "Started container " + container.name());
        }
        worker->has_started = true;
        CO_TRY_VOID(co_await get_pod(worker, &pod));
        if (has_probe) {
            CO_TRY_VOID(co_await report(worker, &pod, PodStage::kStarted));
            CO_TRY_VOID(co_await get_pod(worker, &pod));
        }
    }
    CO_TRY_VOID(co_await report(worker, &pod, PodStage::kReady));
    set_running(worker, !worker->is_finished);
    co_return base::Status();
}

base::Task<void> PodWorkers::stop_pod(Worker* worker) {
    set_running(worker, false);
    api::core::Pod pod;
    CO_TRY_VOID(co_await get_pod(worker, &pod));
    const bool is_first_attempt = !std::exchange(worker->is_stopping, true);
    if (is_first_attempt && is_evicted(pod)) ++connection_.fleet().stats.pods_evicted;
    if (is_first_attempt && pod.status().phase() == "Running") {
        for (const auto& container : pod.spec().containers())
            record(pod, container, "Killing", "Stopping container " + container.name());
        // The deletion has increased the generation, which the kubelet reports first.
        CO_TRY_VOID(co_await report(worker, &pod, PodStage::kReady));
        CO_TRY_VOID(co_await get_pod(worker, &pod));
    }
    if (!api::is_terminal(pod)) {
        CO_TRY_VOID(co_await report(worker, &pod, PodStage::kStopped));
        CO_TRY_VOID(co_await get_pod(worker, &pod));
    }
    api::meta::DeleteOptions options;
    options.set_graceperiodseconds(0);
    options.mutable_preconditions()->set_uid(worker->uid);
    const api::TypeMeta type{"v1", "DeleteOptions"};
    Request request = object_request("DELETE", worker->path(), type, options);
    const auto deleted = co_await connection_.call(std::move(request));
    if (!deleted && deleted.error().code != base::Code::kNotFound) co_return deleted.error();
    worker->is_finished = true;
    co_return base::Status();
}

}  // namespace tools::wire
