// The steps of a create and of an update, in upstream's order: defaults, field ownership, mutating
// admission, the kind's own changes, validation, validating admission, and a conditional put.

#include <fmt/format.h>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/raw_json.h"
#include "api/kinds/gated.h"
#include "api/kinds/kind.h"
#include "api/kinds/status_metadata.h"
#include "api/shared_spec.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/encryption/encrypting_store.h"
#include "apiserver/encryption/stored_object.h"
#include "apiserver/registry/admission.h"
#include "apiserver/registry/attempts.h"
#include "apiserver/registry/cel_runner.h"
#include "apiserver/registry/converter.h"
#include "apiserver/registry/decoded_size.h"
#include "apiserver/registry/deletion.h"
#include "apiserver/registry/draft.h"
#include "apiserver/registry/field_managers.h"
#include "apiserver/registry/identity.h"
#include "apiserver/registry/in_namespace.h"
#include "apiserver/registry/in_schema.h"
#include "apiserver/registry/node_ports.h"
#include "apiserver/request/phase.h"
#include "apiserver/request/tenant.h"
#include "base/account.h"
#include "base/random.h"
#include "kvstore/client/compare.h"
#include "kvstore/client/kine.h"

namespace apiserver {
namespace {

// More than a response shows.
constexpr std::size_t kMaxWarnings = 200;
constexpr int kNameAttempts = 8;
// generateName: what remains of the 63 characters of a name beside the random part.
constexpr std::size_t kMaxGeneratedBase = 58;
constexpr int kSuffixLetters = 5;

// A write that is retried gets each warning once.
void warn(kinds::Warnings warnings, const WriteContext& context) {
    if (context.warnings == nullptr) return;
    auto& told = *context.warnings;
    for (auto& text : warnings)
        if (told.size() < kMaxWarnings && std::ranges::find(told, text) == told.end())
            told.push_back(std::move(text));
}

// Only the server sets these fields of a new object.
void clear_server_meta(api::meta::ObjectMeta* m) {
    m->clear_uid();
    m->clear_creationtimestamp();
    m->clear_deletiontimestamp();
    m->clear_deletiongraceperiodseconds();
    m->clear_selflink();
}

// Whether an object with the metadata `m` may replace the stored one.
base::Status check_successor(const api::ResourceInfo& asked, const api::meta::ObjectMeta& m,
                             const api::meta::ObjectMeta& old) {
    const std::string& name = old.name();
    if (!m.uid().empty() && m.uid() != old.uid()) return replaced(asked, old, m.uid());
    // "0" is any.
    if (!m.resourceversion().empty() && m.resourceversion() != "0" &&
        m.resourceversion() != old.resourceversion())
        return api::conflict(asked.qualified(), name);
    std::vector<api::FieldError> errors;
    const auto changed = [&](const char* field, std::string json) {
        errors.push_back(
            api::FieldError::invalid_raw(field, std::move(json), "field is immutable"));
    };
    if (!m.name().empty() && m.name() != name)
        errors.push_back(api::FieldError::invalid("metadata.name", m.name(), "field is immutable"));
    if (!old.has_deletiontimestamp() && m.has_deletiontimestamp())
        changed("metadata.deletionTimestamp", api::to_json(m.deletiontimestamp()));
    if (!old.has_deletiontimestamp() && m.has_deletiongraceperiodseconds())
        changed("metadata.deletionGracePeriodSeconds",
                std::to_string(m.deletiongraceperiodseconds()));
    if (!errors.empty()) return api::invalid(asked, name, errors);
    return {};
}

// Drops repeated owner references. Two that differ in any field both stay.
void name_owners_once(api::meta::ObjectMeta* m, const WriteContext& context,
                      const char* when = "") {
    if (m->ownerreferences_size() < 2) return;
    std::set<std::string> seen;
    std::string twice;
    auto* owners = m->mutable_ownerreferences();
    const auto kept = std::remove_if(owners->begin(), owners->end(), [&](const auto& owner) {
        if (owner.uid().empty() || seen.insert(owner.SerializeAsString()).second) return false;
        twice += (twice.empty() ? "" : ", ") + owner.uid();
        return true;
    });
    owners->erase(kept, owners->end());
    if (!twice.empty())
        warn({fmt::format(".metadata.ownerReferences contains duplicate entries{}; API server "
                          "dedups owner references in 1.20+, and may reject such requests as early "
                          "as 1.24; please fix your requests; duplicate UID(s) observed: {}",
                          when, twice)},
             context);
}
constexpr const char* kAfterMutation = " after mutating admission happens";

void generate_name(api::meta::ObjectMeta* m) {
    m->set_name(m->generatename().substr(0, kMaxGeneratedBase) +
                api::random_suffix(kSuffixLetters));
}

}  // namespace

// One create or update. `resource` is the stored version, and errors name the one `asked` for.
class Registry::Write {
  public:
    Write(Registry* registry, const api::ResourceInfo* resource, const api::ResourceInfo* asked,
          WriteContext context, KeyQueues::Turn* turn = nullptr)
        : registry_(*registry),
          resource_(*resource),
          asked_(*asked),
          context_(std::move(context)),
          turn_(turn != nullptr ? *turn : own_turn_) {}

    base::Task<api::ObjectPtr> create(std::string namespace_name,
                                      std::unique_ptr<api::Message> object);
    base::Task<api::ObjectPtr> update(std::string namespace_name, std::string name,
                                      std::string subresource, Transform transform);

  private:
    // The result's revision, or nullopt if the write must begin again from `current_`.
    using Attempt = base::Task<std::optional<std::int64_t>>;

    // Runs an attempt, and releases what it has reserved but not stored.
    Attempt run(Attempt attempt);
    Attempt try_create();
    // Stores the object and its reservations in one transaction. After nullopt, the draft is as it
    // was, and try_create() finds out what is taken.
    Attempt try_create_with_claims();
    Attempt try_update(const Transform* transform);
    base::Task<void> draft_update(const Transform* transform);
    // The steps after the draft's last change, up to its bytes.
    base::Task<void> validate(DeferredClaims* deferred = nullptr);
    // Also encodes a built-in object.
    base::Status fit_limits();
    base::Task<void> encode();
    bool is_unchanged();
    // Waits for the other writers of the key. True if one of them has changed the object, which is
    // then in `current_`.
    base::Task<bool> await_turn();
    // Moves `current_` to what an earlier turn has stored. False unless that is newer.
    bool take_latest();
    // `txn` has further conditions and writes.
    Attempt put(etcdserverpb::TxnRequest txn = {});
    base::Task<api::ObjectPtr> result_at(std::int64_t revision);
    base::Task<void> read_current();
    bool returns_envelope() const {
        return context_.envelope != nullptr && draft_.sections() != nullptr &&
               asked_.storage_version == asked_.api_version();
    }

    Registry& registry_;
    const api::ResourceInfo& resource_;
    const api::ResourceInfo& asked_;
    WriteContext context_;
    const SchemaPin schema_{resource_};
    NamespacePin namespace_;
    KeyQueues::Turn own_turn_;
    KeyQueues::Turn& turn_;
    bool should_queue_ = false;  // an update takes its turn before it writes
    bool is_first_attempt_ = true;
    std::string key_;
    CachedPtr current_;      // what is stored at key_, as far as is known
    bool is_fresh_ = false;  // current_ came from the datastore
    Draft draft_{nullptr};
    api::ObjectPtr converted_;  // a custom resource's draft in its storage version
    AdmittedWrite request_{.asked = &asked_};
    Reserved reserved_;  // run() releases those that current_ does not hold
    bool drops_managed_fields_ = false;
    bool is_erased_ = false;
};

Registry::Write::Attempt Registry::Write::run(Attempt attempt) {
    auto result = co_await std::move(attempt);
    if (reserved_.empty()) co_return result;
    api::ObjectPtr holder = current_ ? current_->object() : nullptr;
    co_await registry_.admission().release(std::exchange(reserved_, {}), std::move(holder));
    co_return result;
}

base::Task<void> Registry::Write::read_current() {
    CO_TRY(current_, co_await registry_.read_store(resource_, key_));
    is_fresh_ = true;
    co_return base::Status();
}

base::Task<void> Registry::Write::encode() {
    if (resource_.has_own_message()) {
        draft_.encode(resource_);
        co_return base::Status();
    }
    draft_.meta()->clear_resourceversion();
    CO_TRY(converted_, co_await registry_.converter().to_stored(draft_.object(), resource_));
    draft_.set_value(kinds::rules_of(resource_).encode(resource_, *converted_));
    co_return base::Status();
}

base::Status Registry::Write::fit_limits() {
    const api::Message& object = *draft_.object();
    if (resource_.has_own_message()) draft_.encode(resource_);
    if (draft_.sections() != nullptr && is_small(object, *draft_.sections(), draft_.value().size()))
        return {};
    auto fits = check_decoded_size(resource_, object, draft_.old().get(), request_.subresource);
    if (fits || context_.applied || draft_.meta()->managedfields().empty()) return fits;
    // As for an object that is too large for the datastore.
    draft_.meta()->clear_managedfields();
    return fit_limits();
}

base::Task<void> Registry::Write::validate(DeferredClaims* deferred) {
    if (base::turn_is_over()) co_await base::yield();
    const api::Message& object = *draft_.object();
    const api::Message* const old = draft_.old().get();
    const std::string& subresource = request_.subresource;
    CO_TRY(reserved_, co_await registry_.admission().reserve(request_, context_, deferred));
    kinds::FieldErrors errors;
    const auto check = [&](const api::ResourceInfo* resource) {
        // A custom resource is stored in the version that is asked for.
        const api::ResourceInfo& asked = resource == &resource_ ? asked_ : *resource;
        errors = old == nullptr
                     ? kinds::validate_create(*resource, object, asked)
                     : kinds::validate_update(*resource, object, *old, subresource, asked);
    };
    CO_TRY_VOID(co_await registry_.cel().run(context_.user, &resource_, nullptr, check));
    if (!errors.empty()) co_return api::invalid(asked_, request_.name, errors);
    if (base::turn_is_over()) co_await base::yield();
    CO_TRY_VOID(fit_limits());
    warn(kinds::rules_of(resource_).warnings(object, old), context_);
    CO_TRY_VOID(co_await registry_.admission().confirm(resource_, request_, context_));
    // As upstream, this is checked last: a dry run may carry a version, and "0" counts as unset.
    if (old == nullptr && api::version_of(object) != 0 && !context_.dry_run)
        co_return api::bad_request("resourceVersion should not be set on objects to be created");
    // A conversion webhook sees only what has been admitted.
    if (resource_.has_own_message() || (old == nullptr && context_.dry_run))
        co_return base::Status();
    co_return co_await encode();
}

Registry::Write::Attempt Registry::Write::put(etcdserverpb::TxnRequest txn) {
    CO_TRY_VOID(flow::admit_growth(current_ ? current_->size() : 0, draft_.value().size()));
    const std::int64_t revision = current_ ? current_->revision() : 0;
    for (const std::string& key : context_.absent_keys)
        kvstore::require_revision(key, 0, &txn);
    base::Result<std::optional<std::int64_t>> written = std::optional<std::int64_t>();
    for (int attempt = 1;; ++attempt) {
        etcdserverpb::TxnRequest conditional = txn;
        namespace_.require(&conditional);
        written = co_await registry_.write(resource_, key_, draft_.value(), std::move(conditional),
                                           revision, &schema_, context_.term, &current_);
        if (!written || *written || current_) break;
        CO_TRY(const bool has_changed,
               co_await namespace_.follow(&registry_, resource_.qualified(), request_.name));
        if (!has_changed) break;
        if (attempt == kMaxAttempts) co_return api::conflict(asked_.qualified(), request_.name);
    }
    is_fresh_ = true;
    if (turn_ && written && *written) turn_.pass_on(**written, draft_.value());
    if (!context_.absent_keys.empty() && written && !*written && current_ &&
        current_->revision() == revision)
        co_return api::already_exists("key", context_.absent_keys.front());
    // The object may fit without its managedFields, but server-side apply needs them.
    if (!written && api::http_status(written.error()) == 413 && !context_.applied &&
        !std::exchange(drops_managed_fields_, true))
        co_return std::optional<std::int64_t>();
    // After an error, the object may have been stored with its reservations.
    if (!written || *written) reserved_.clear();
    co_return written;
}

base::Task<api::ObjectPtr> Registry::Write::result_at(std::int64_t revision) {
    // The way back from the storage version may change the object. As upstream, a failure leaves
    // the write in place.
    if (asked_.converted_by_webhook && !is_erased_) {
        if (draft_.value().empty()) CO_TRY_VOID(co_await encode());
        const CachedPtr stored =
            Cached::make(registry_.caches().of(asked_).resource(), key_, revision, draft_.value());
        if (stored == nullptr) co_return undecodable_value(key_);
        CO_TRY(const CachedPtr shown, co_await registry_.converter().show(stored, asked_));
        if (revision != 0) co_return shown->object();
        // A dry run's new object has no revision.
        draft_ = Draft(api::clone(*shown->object()));
        draft_.meta()->clear_resourceversion();
        co_return draft_.object();
    }
    if (returns_envelope()) {
        *context_.envelope = api::encode_envelope_raw(
            {.api_version = asked_.api_version(), .kind = std::string(asked_.kind)},
            draft_.sections()->join(revision));
        co_return api::ObjectPtr();
    }
    draft_.meta()->set_resourceversion(std::to_string(revision));
    co_return draft_.object();
}

base::Task<api::ObjectPtr> Registry::Write::create(std::string namespace_name,
                                                   std::unique_ptr<api::Message> object) {
    draft_ = Draft(std::move(object));
    auto* m = draft_.meta();
    CO_TRY_VOID(match_namespace(resource_, namespace_name, m));
    clear_server_meta(m);
    name_owners_once(m, context_);
    request_.object = draft_.object();
    if (base::turn_is_over()) co_await base::yield();
    kinds::set_defaults(resource_, request_.object.get());
    own_created(asked_, context_, request_.object.get());
    if (base::turn_is_over()) co_await base::yield();
    request_.name = m->name();
    request_.namespace_name = m->namespace_();
    namespace_.pin(registry_.caches(), request_.namespace_name);
    CO_TRY_VOID(co_await registry_.admission().admit(resource_, request_, context_));
    namespace_.pin(registry_.caches(), request_.namespace_name);

    // What follows is derived from what admission has left, and no webhook can undo it.
    m = draft_.meta();
    CO_TRY_VOID(match_namespace(resource_, request_.namespace_name, m));
    clear_server_meta(m);
    name_owners_once(m, context_, kAfterMutation);
    request_.has_generated_name = m->name().empty() && !m->generatename().empty();
    if (request_.has_generated_name) generate_name(m);
    request_.name = m->name();
    m->set_uid(base::random_uuid());
    *m->mutable_creationtimestamp() = api::to_time(api::wall_now());
    warn(kinds::drop_gated(request_.object.get(), nullptr), context_);
    kinds::prepare_create(resource_, request_.object.get());
    std::optional<std::int64_t> revision;
    if (!context_.dry_run && registry_.admission().may_defer_claims(request_)) {
        CO_TRY(revision, co_await run(try_create_with_claims()));
    }
    if (!revision) {
        current_ = nullptr;
        CO_TRY(revision, co_await run(try_create()));
    }
    if (!revision)
        co_return name_is_taken(asked_, *draft_.meta(), current_ ? current_->object() : nullptr);
    if (context_.dry_run && !asked_.converted_by_webhook) co_return draft_.object();
    co_return co_await result_at(*revision);
}

Registry::Write::Attempt Registry::Write::try_create_with_claims() {
    if (!registry_.has_atomic_txns_)
        if (const auto status = co_await registry_.store().status())
            registry_.has_atomic_txns_ = !kvstore::is_from_kine(*status);
    if (registry_.has_atomic_txns_ != true) co_return std::optional<std::int64_t>();
    auto unallocated = api::clone(*draft_.object());
    DeferredClaims claims{.takes_ports = !registry_.has_port_bitmap_};
    CO_TRY_VOID(co_await validate(&claims));
    key_ = resource_.storage_key(request_.namespace_name, request_.name);
    CO_TRY(const auto written, co_await put(std::move(claims.txn)));
    if (written) co_return written;
    draft_ = Draft(std::move(unallocated));
    request_.object = draft_.object();
    drops_managed_fields_ = false;
    if (claims.has_ports) {
        etcdserverpb::RangeRequest bitmap;
        bitmap.set_key(kBitmapKey);
        CO_TRY(const auto found, co_await registry_.store().range(std::move(bitmap)));
        registry_.has_port_bitmap_ = !found.kvs().empty();
    }
    co_return written;
}

Registry::Write::Attempt Registry::Write::try_create() {
    CO_TRY_VOID(co_await validate());
    auto* m = draft_.meta();
    for (int attempt = 0;; ++attempt) {
        key_ = resource_.storage_key(m->namespace_(), m->name());
        if (context_.dry_run) {
            CO_TRY_VOID(co_await schema_.check(&registry_.caches()));
            CO_TRY_VOID(co_await read_current());
            co_return current_ ? std::nullopt : std::optional(api::version_of(*draft_.object()));
        }
        CO_TRY(const auto written, co_await put());
        if (written || attempt == kNameAttempts || (current_ && !request_.has_generated_name))
            co_return written;
        if (std::exchange(current_, nullptr)) generate_name(m);
        if (drops_managed_fields_) m->clear_managedfields();
        CO_TRY_VOID(co_await encode());
    }
}

base::Task<api::ObjectPtr> Registry::Write::update(std::string namespace_name, std::string name,
                                                   std::string subresource, Transform transform) {
    key_ = resource_.storage_key(namespace_name, name);
    request_.operation = "UPDATE";
    request_.subresource = std::move(subresource);
    const bool has_webhooks = registry_.admission().asks_others(request_);
    if (!has_webhooks) current_ = registry_.caches().of(resource_).find(key_);
    if (!current_) CO_TRY_VOID(co_await read_current());
    if (turn_) take_latest();
    // A webhook may be slow, or write this object itself. So the first attempt holds up nobody.
    should_queue_ = !has_webhooks;
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        if (!current_) co_return api::not_found(asked_.qualified(), name);
        CO_TRY(const auto revision, co_await run(try_update(&transform)));
        is_first_attempt_ = false;
        should_queue_ = true;
        if (!revision) continue;
        own_turn_ = KeyQueues::Turn();
        co_return co_await result_at(*revision);
    }
    co_return api::conflict(asked_.qualified(), name);
}

bool Registry::Write::take_latest() {
    const auto latest = turn_.latest();
    if (latest == nullptr || current_ == nullptr || latest->revision <= current_->revision())
        return false;
    CachedPtr stored = Cached::make(registry_.caches().of(resource_).resource(), key_,
                                    latest->revision, latest->value, current_.get());
    if (stored == nullptr) return false;
    current_ = std::move(stored);
    is_fresh_ = false;
    return true;
}

base::Task<bool> Registry::Write::await_turn() {
    const flow::PhaseScope phase(flow::Phase::kStore);
    turn_ = co_await registry_.queues_->enter(key_, flow::tenant_of(context_.user.name));
    CO_TRY_VOID(flow::check_deadline());
    co_return take_latest();
}

base::Task<void> Registry::Write::draft_update(const Transform* transform) {
    const std::string& subresource = request_.subresource;
    // A custom resource is changed as the requested version shows it.
    CO_TRY(const CachedPtr shown, co_await registry_.converter().show(current_, resource_));
    if (base::turn_is_over()) co_await base::yield();
    CO_TRY(draft_, Draft::of_update(shown, subresource, *transform, context_));
    if (base::turn_is_over()) co_await base::yield();
    api::Message* const object = draft_.object().get();
    const api::Message& old = *draft_.old();
    auto* m = draft_.meta();
    if (subresource == "status" && !api::is_deleting(old) &&
        std::ranges::count(kinds::kept_by_status(resource_), "deletionTimestamp") > 0)
        m->clear_deletiontimestamp();
    CO_TRY_VOID(check_successor(asked_, *m, api::meta_of(old)));
    // An update of one version would wait only to get a Conflict.
    if (is_first_attempt_ && api::version_of(*object) != 0 && !context_.applied)
        should_queue_ = false;
    m->set_resourceversion(api::meta_of(old).resourceversion());
    if (!context_.is_patch) name_owners_once(m, context_);
    ManagedFields sent = std::move(*m->mutable_managedfields());
    // First the defaults: what a client leaves out is no change.
    kinds::rules_of(resource_).set_update_defaults(resource_, object, old);
    api::keep_equal_raw_json(old, object);
    own_changed(asked_, context_, subresource, old, std::move(sent), object);
    if (subresource == "scale") drop_scale_times(object);
    if (base::turn_is_over()) co_await base::yield();
    request_.name = api::meta_of(old).name();
    request_.namespace_name = api::meta_of(old).namespace_();
    request_.object = draft_.object();
    request_.old = draft_.old();
    CO_TRY_VOID(co_await registry_.admission().admit(resource_, request_, context_));
    name_owners_once(draft_.meta(), context_, kAfterMutation);
    api::keep_equal_raw_json(old, object);
    if (drops_managed_fields_) draft_.meta()->clear_managedfields();
    const kinds::Warnings dropped = kinds::drop_gated(object, &old);
    warn(dropped, context_);
    kinds::prepare_update(resource_, object, old, subresource);
    if (!dropped.empty() && kinds::rules_of(resource_).facts().counts_dropped_fields)
        draft_.meta()->set_generation(api::meta_of(old).generation() + 1);
    co_return co_await validate();
}

bool Registry::Write::is_unchanged() {
    if (draft_.value().size() != current_->size()) return false;
    const std::string stored = current_->bytes();
    if (draft_.value() == stored) return true;
    // These writes renew a manager's time before it is known whether they change anything.
    const auto& rules = kinds::rules_of(resource_);
    if (!context_.applied && !rules.facts().restores_annotations) return false;
    const auto old = current_->object();
    const auto timed = api::clone(converted_ ? *converted_ : *draft_.object());
    api::mutable_meta(timed.get())->clear_resourceversion();
    if (!take_times(*old, timed.get()) || rules.encode(resource_, *timed) != stored) return false;
    take_times(*old, draft_.object().get());
    if (resource_.has_own_message()) draft_.encode(resource_);
    draft_.set_value(stored);
    return true;
}

Registry::Write::Attempt Registry::Write::try_update(const Transform* transform) {
    const std::optional<std::int64_t> retry;
    const std::int64_t revision = current_->revision();
    const base::Status drafted = co_await draft_update(transform);
    bool is_same = drafted && is_unchanged();
    // The cache may be behind. Only a put would notice that by itself.
    if (!is_fresh_ && (!drafted || is_same || context_.dry_run)) {
        CO_TRY_VOID(co_await read_current());
        if (!current_ || current_->revision() != revision) co_return retry;
    }
    CO_TRY_VOID(drafted);
    // An outdated schema may have pruned the only change.
    if (is_same || context_.dry_run) CO_TRY_VOID(co_await schema_.check(&registry_.caches()));
    if (context_.dry_run) co_return std::optional(revision);

    Reserved freed = reserved_by(*draft_.old());
    // An object that is being deleted goes with its last finalizer.
    if (is_due(resource_, *draft_.object())) {
        CO_TRY(const bool erased,
               co_await registry_.erase(resource_, key_, revision, std::move(freed), context_.term,
                                        &current_));
        is_fresh_ = true;
        is_erased_ = erased;
        co_return erased ? std::optional(revision) : retry;
    }
    // As upstream, an unchanged update rewrites an object whose encryption is out of date.
    if (auto* encrypting = is_same ? encryption::EncryptingStore::of(registry_.store()) : nullptr) {
        CO_TRY(const bool is_stale, co_await encrypting->is_stale(key_));
        is_same = !is_stale;
    }
    if (is_same) co_return std::optional(revision);
    if (should_queue_ && !turn_) {
        CO_TRY(const bool is_outdated, co_await await_turn());
        if (is_outdated) co_return retry;
    }

    for (const auto& kept : reserved_by(*draft_.object()))
        freed.erase(kept);
    // Their memory serves the next request while it is still in the processor's cache.
    request_.object = nullptr;
    request_.old = nullptr;
    if (returns_envelope()) draft_.keep_only_bytes();
    CO_TRY(const auto written, co_await put());
    if (written) {
        reserved_ = std::move(freed);
        current_ = nullptr;
    }
    co_return written;
}

base::Task<api::ObjectPtr> Registry::create_stored(const api::ResourceInfo* resource,
                                                   const api::ResourceInfo* asked,
                                                   std::string namespace_name,
                                                   std::unique_ptr<api::Message> object,
                                                   WriteContext context) {
    Write write(this, resource, asked, std::move(context));
    co_return co_await write.create(std::move(namespace_name), std::move(object));
}

base::Task<api::ObjectPtr> Registry::update_stored(const api::ResourceInfo* resource,
                                                   const api::ResourceInfo* asked,
                                                   std::string namespace_name, std::string name,
                                                   std::string subresource, Transform transform,
                                                   WriteContext context, KeyQueues::Turn* turn) {
    Write write(this, resource, asked, std::move(context), turn);
    co_return co_await write.update(std::move(namespace_name), std::move(name),
                                    std::move(subresource), std::move(transform));
}

}  // namespace apiserver
