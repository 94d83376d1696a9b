// How objects end: what holds them back, and what becomes of those that they own.

#include <algorithm>

#include "api/codec/json.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"
#include "apiserver/custom/converter.h"
#include "apiserver/registry/attempts.h"
#include "apiserver/registry/identity.h"
#include "apiserver/registry/registry.h"
#include "base/later.h"
#include "base/log.h"
#include "kinds/kind_rules.h"
#include "schema/custom_resource.h"

namespace apiserver {

namespace {

// Some thirty years: a time that can be written.
constexpr std::int64_t kMaxGraceSeconds = 1'000'000'000;

constexpr const char* kOrphan = "orphan";
constexpr const char* kForeground = "foregroundDeletion";

// What becomes of the dependents of an object that is asked to end stands in its finalizers, for
// the garbage collector: they stay (kOrphan), they go first (kForeground), or, with neither, they
// go afterwards. What the caller says counts, then what the object says, then what its kind does.
void set_dependents_policy(api::meta::ObjectMeta* m, std::string_view policy,
                           const kinds::Facts& facts) {
    auto* all = m->mutable_finalizers();
    const char* wanted = policy == "Orphan" ? kOrphan : policy == "Foreground" ? kForeground : "";
    if (policy.empty()) {
        const auto said = std::find_if(all->begin(), all->end(), [](const std::string& f) {
            return f == kOrphan || f == kForeground;
        });
        if (said != all->end())
            wanted = *said == kOrphan ? kOrphan : kForeground;
        else if (facts.orphans_dependents)
            wanted = kOrphan;
    }
    // In place, where it stands already: a second request changes nothing.
    for (const char* finalizer : {kOrphan, kForeground}) {
        const auto it = std::find(all->begin(), all->end(), finalizer);
        if (finalizer == std::string_view(wanted)) {
            if (it == all->end()) *all->Add() = finalizer;
        } else if (it != all->end()) {
            all->erase(it);
        }
    }
}

// Seconds that a deletion leaves the object; only pods that a node runs have any.
std::int64_t grace_of(const api::Message& object, const api::DeleteOptions& options) {
    if (object.GetDescriptor() != api::core::Pod::descriptor()) return 0;
    const auto& pod = api::as<api::core::Pod>(object);
    std::int64_t grace = pod.spec().has_terminationgraceperiodseconds()
                             ? pod.spec().terminationgraceperiodseconds()
                             : 30;
    if (options.grace_period_seconds) grace = *options.grace_period_seconds;
    // Nobody would ever confirm the end of a pod that no node has, or that has ended.
    const bool ended = pod.status().phase() == "Succeeded" || pod.status().phase() == "Failed";
    if (pod.spec().nodename().empty() || ended) return 0;
    return grace < 0 ? 1 : std::min(grace, kMaxGraceSeconds);
}

void warn_of_deletion(const api::ResourceInfo& resource, const api::DeleteOptions& options,
                      const WriteContext& context) {
    const char* text = kinds::rules_of(resource).facts().warning_on_delete;
    if (text == nullptr || !options.propagation_policy.empty() || context.warnings == nullptr)
        return;
    auto& told = *context.warnings;
    if (std::find(told.begin(), told.end(), text) == told.end()) told.emplace_back(text);
}

// When an object that is asked to end gets no more time: `grace` after the first who asked.
api::meta::Time end_of(const api::meta::ObjectMeta& before, std::int64_t grace) {
    auto began = std::chrono::system_clock::now();
    if (before.has_deletiontimestamp())
        began = api::from_time(before.deletiontimestamp()) -
                std::chrono::seconds(before.deletiongraceperiodseconds());
    return api::to_time(base::later(began, std::chrono::seconds(grace)));
}

std::string encode_in(const api::ResourceInfo& form, const api::Message& object) {
    return api::is_converted_by_webhook(form)
               ? api::to_json(object, {form.api_version(), std::string(form.kind)})
               : kinds::rules_of(form).encode(form, object);
}

// `stored`, which was `old`, as those see it who saw `old` as `seen`.
api::ObjectPtr with_metadata(const api::ObjectPtr& old, const api::ObjectPtr& seen,
                             std::shared_ptr<api::Message> stored) {
    if (old == seen) return stored;
    auto out = api::clone(*seen);
    *api::mutable_meta(out.get()) = api::meta_of(*stored);
    return out;
}

void mark_deleted(api::meta::ObjectMeta* m, std::int64_t grace) {
    if (m->generation() > 0 && !m->has_deletiontimestamp()) m->set_generation(m->generation() + 1);
    *m->mutable_deletiontimestamp() = end_of(*m, grace);
    m->set_deletiongraceperiodseconds(grace);
}

}  // namespace

bool blocked_by_finalizers(const api::Message& object) {
    if (!api::meta_of(object).finalizers().empty()) return true;
    if (object.GetDescriptor() != api::core::Namespace::descriptor()) return false;
    return !api::as<api::core::Namespace>(object).spec().finalizers().empty();
}

// What admission and the user are shown of an object that goes. One that nobody can convert goes,
// too: of that it is the metadata.
base::Awaitable<api::ObjectPtr> Registry::last_seen(CachedPtr current,
                                                    const api::ResourceInfo& asked) {
    if (!api::is_converted_by_webhook(asked)) co_return current->object();
    const auto shown = co_await converter_->show(current, asked);
    if (shown) co_return (*shown)->object();
    LOG_WARN("apiserver", "{} is deleted unconverted: {}", current->key(), shown.error().message);
    std::shared_ptr<api::Message> out(asked.prototype().New());
    *api::mutable_meta(out.get()) = api::meta_of(*current->object());
    co_return api::ObjectPtr(std::move(out));
}

base::Task<Removed> Registry::remove_stored(const api::ResourceInfo& resource,
                                            const api::ResourceInfo& asked,
                                            std::string namespace_name, std::string name,
                                            RemoveOptions remove_options, WriteContext context) {
    const auto& options = remove_options.options;
    const std::string key = resource.storage_key(namespace_name, name);
    CO_TRY(CachedPtr current, co_await read_store(resource, key));
    if (current) warn_of_deletion(resource, options, context);
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        if (!current) co_return api::not_found(asked.qualified(), name);
        // It stays in the version that it is stored in: nobody has to convert it for that.
        const api::ResourceInfo& form = current->stored_in(resource);
        const api::ObjectPtr old = Cached::in_version(current, form)->object();
        const api::ObjectPtr seen = co_await last_seen(current, asked);
        const auto& before = api::meta_of(*old);
        CO_TRY_VOID(check_preconditions(asked, before, options.uid, options.resource_version));
        const AdmittedWrite told{&asked, "", "DELETE", name, before.namespace_(), nullptr, seen};
        CO_TRY_VOID(co_await admission_->admit(resource, told, context));
        CO_TRY_VOID(co_await admission_->confirm(resource, told, context));

        std::shared_ptr<api::Message> object = api::clone(*old);
        auto* m = api::mutable_meta(object.get());
        const kinds::KindRules& rules = kinds::rules_of(resource);
        set_dependents_policy(m, options.propagation_policy, rules.facts());
        if (!before.has_deletiontimestamp()) rules.prepare_delete(object.get());
        std::int64_t grace = grace_of(*old, options);
        if (before.has_deletiontimestamp())
            grace = std::min(grace, before.deletiongraceperiodseconds());  // grace can only shorten
        const bool marked_already =
            before.has_deletiontimestamp() && grace >= before.deletiongraceperiodseconds();
        const bool waits = grace > 0 || blocked_by_finalizers(*object);
        CachedPtr found;
        if (!waits) {
            if (remove_options.dry_run) co_return Removed{seen, true};
            CO_TRY(const bool erased, co_await erase(resource, key, current->revision(),
                                                     reserved_by(*old), context.term, &found));
            if (erased && object->GetDescriptor() == api::core::Pod::descriptor()) {
                // Its grace is over, and its answer says so.
                mark_deleted(m, 0);
                co_return Removed{std::move(object), true};
            }
            if (erased) co_return Removed{seen, true};
        } else {
            if (!marked_already) mark_deleted(m, grace);
            if (object->GetDescriptor() == api::core::Namespace::descriptor())
                static_cast<api::core::Namespace*>(object.get())
                    ->mutable_status()
                    ->set_phase("Terminating");
            m->clear_resourceversion();
            std::string value = encode_in(form, *object);
            std::optional<std::int64_t> written = current->revision();
            if (!remove_options.dry_run && value != current->bytes()) {
                CO_TRY(written, co_await write(resource, key, std::move(value), current->revision(),
                                               context.term, &found));
            }
            if (written) {
                m->set_resourceversion(std::to_string(*written));
                co_return Removed{with_metadata(old, seen, std::move(object)), false};
            }
        }
        current = std::move(found);
    }
    co_return api::conflict(asked.qualified(), name);
}

}  // namespace apiserver
