// Deletions are carried out; deletion.h decides them.

#include <algorithm>

#include "api/codec/json.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/registry/admission.h"
#include "apiserver/registry/converter.h"
#include "apiserver/registry/attempts.h"
#include "apiserver/registry/deletion.h"
#include "apiserver/registry/draft.h"
#include "apiserver/registry/in_schema.h"
#include "apiserver/registry/identity.h"
#include "apiserver/registry/registry.h"
#include "base/log.h"
#include "api/kinds/kind_rules.h"
#include "kvstore/errors.h"
#include "kvstore/client/reserve.h"
#include "api/schema/conversion/conversion.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

namespace {

void warn_of_deletion(const api::ResourceInfo& resource, const api::DeleteOptions& options,
                      const WriteContext& context) {
    const char* text = kinds::rules_of(resource).facts().warning_on_delete;
    if (text == nullptr || !options.propagation_policy.empty() || context.warnings == nullptr)
        return;
    auto& told = *context.warnings;
    if (std::find(told.begin(), told.end(), text) == told.end()) told.emplace_back(text);
}

std::string encode_in(const api::ResourceInfo& form, const Draft& draft) {
    if (draft.borrows_spec()) return envelope_of(form, draft.message());
    return form.converted_by_webhook
               ? api::to_json(*draft.object(), {form.api_version(), std::string(form.kind)})
               : kinds::rules_of(form).encode(form, *draft.object());
}

// `stored`, which was `old`, as those see it who saw `old` as `seen`.
api::ObjectPtr with_metadata(const api::ObjectPtr& old, const api::ObjectPtr& seen,
                             std::shared_ptr<api::Message> stored) {
    if (old == seen) return stored;
    auto out = api::clone(*seen);
    *api::mutable_meta(out.get()) = api::meta_of(*stored);
    return out;
}

}  // namespace

// The object as a GET would return it, or null if its conversion webhook fails.
base::Awaitable<api::ObjectPtr> Registry::last_seen(CachedPtr current,
                                                    const api::ResourceInfo& asked) {
    const auto shown = co_await converter_->show(current, api::stored_as(asked));
    if (shown) co_return (*shown)->object();
    LOG_WARN("apiserver", "deleting {} without converting it: {}", current->key(),
             shown.error().message);
    co_return nullptr;
}

struct Registry::Removal {
    const api::ResourceInfo& resource;
    const RemoveOptions& options;
    const WriteContext& context;
    const AdmittedWrite request;
    const std::string key;
    const SchemaPin schema{resource};
    CachedPtr current;
    bool is_fresh = false;  // the datastore has returned `current`, or was sent a condition on it
};

base::Task<std::optional<Removed>> Registry::try_remove(Removal* removal) {
    const auto& resource = removal->resource;
    const auto& asked = *removal->request.asked;
    const auto& options = removal->options.options;
    const auto& context = removal->context;
    const CachedPtr current = removal->current;
    // It stays in the version that it is stored in: nobody has to convert it for that.
    const api::ResourceInfo& form = current->stored_in(resource);
    const Draft draft = Draft::of_copy(Cached::in_version(current, form));
    const api::ObjectPtr& old = draft.old();
    api::ObjectPtr seen = co_await last_seen(current, asked);
    const auto& before = api::meta_of(*old);
    CO_TRY_VOID(check_preconditions(asked, before, options.uid, options.resource_version));
    AdmittedWrite told = removal->request;
    told.namespace_name = before.namespace_();
    told.old = seen;
    if (seen == nullptr) {
        // Admission gets the whole object, in its stored version. The client gets its metadata.
        told.asked = &form;
        told.old = old;
        const std::shared_ptr<api::Message> bare(asked.prototype().New());
        *api::mutable_meta(bare.get()) = before;
        seen = bare;
    }
    CO_TRY_VOID(co_await admission_->admit(resource, told, context));
    CO_TRY_VOID(co_await admission_->confirm(resource, told, context));

    const auto& object = draft.object();
    const bool has_grace = mark_deleted(resource, *old, options, api::wall_now(), object.get());
    if (is_due(resource, *object)) {
        if (removal->options.dry_run) co_return std::optional(Removed{seen, true});
        removal->is_fresh = true;
        CO_TRY(const bool erased,
               co_await erase(resource, removal->key, current->revision(), reserved_by(*old),
                              context.term, &removal->current));
        // The response says that a grace period is over.
        co_return erased ? std::optional(Removed{has_grace ? object : seen, true}) : std::nullopt;
    }
    auto* m = api::mutable_meta(object.get());
    m->clear_resourceversion();
    std::string value = encode_in(form, draft);
    std::optional<std::int64_t> written = current->revision();
    if (!removal->options.dry_run && value != current->bytes()) {
        removal->is_fresh = true;
        CO_TRY(written,
               co_await write(resource, removal->key, std::move(value), etcdserverpb::TxnRequest(),
                              current->revision(), &removal->schema, context.term,
                              &removal->current));
    }
    if (!written) co_return std::optional<Removed>();
    m->set_resourceversion(std::to_string(*written));
    co_return std::optional(Removed{with_metadata(old, seen, object), false});
}

base::Task<Removed> Registry::remove_stored(const api::ResourceInfo& resource,
                                            const api::ResourceInfo& asked,
                                            std::string namespace_name, std::string name,
                                            RemoveOptions options, WriteContext context) {
    const AdmittedWrite request{
        .asked = &asked, .operation = "DELETE", .name = name, .deletion = &options.options};
    Removal removal{resource, options, context, request,
                    resource.storage_key(namespace_name, name)};
    CachedPtr& current = removal.current;
    if (!admission_->asks_others(request)) current = caches_.of(resource).find(removal.key);
    if (!current) {
        CO_TRY(current, co_await read_store(resource, removal.key));
        removal.is_fresh = true;
    }
    bool has_opened_reserve = false;
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        if (!current) co_return api::not_found(asked.qualified(), name);
        warn_of_deletion(resource, options.options, context);
        const std::int64_t revision = current->revision();
        auto result = co_await try_remove(&removal);
        // This deletion may be what frees the disk, and its finalizers need updates too.
        if (!result && result.error().message == kvstore::errors::no_space().message &&
            !std::exchange(has_opened_reserve, true)) {
            etcdserverpb::DeleteRangeRequest open;
            open.set_key(std::string(kvstore::kReserveKey));
            if (const auto opened = co_await store_.delete_range(std::move(open))) continue;
        }
        // The cache may be behind. Only a transaction would notice that by itself.
        if (!std::exchange(removal.is_fresh, true)) {
            CO_TRY(current, co_await read_store(resource, removal.key));
            if (!current || current->revision() != revision) continue;
        }
        CO_TRY(auto removed, std::move(result));
        if (removed) co_return std::move(*removed);
    }
    co_return api::conflict(asked.qualified(), name);
}

base::Task<void> Registry::remove_corrupt(const api::ResourceInfo& resource,
                                          std::string namespace_name, std::string name,
                                          WriteContext context) {
    const std::string key = resource.storage_key(namespace_name, name);
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    CO_TRY(const auto stored, co_await store_.range(std::move(request)));
    if (stored.kvs().empty()) co_return api::not_found(resource.qualified(), name);
    const std::int64_t revision = stored.kvs(0).mod_revision();
    auto found =
        Cached::make(caches_.of(resource).resource(), key, revision, stored.kvs(0).value());
    if (found)
        co_return api::conflict(resource.qualified(), name,
                                "the object is decodable, so delete it in the normal way");
    if (context.dry_run) co_return base::Status();
    CO_TRY(const bool erased,
           co_await erase(resource, key, revision, Reserved(), context.term, &found));
    if (!erased) co_return api::conflict(resource.qualified(), name);
    LOG_WARN("apiserver", "{} deleted the unreadable value at {}", context.user.name, key);
    co_return base::Status();
}

}  // namespace apiserver
