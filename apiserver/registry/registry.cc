#include "apiserver/registry/registry.h"

#include <fmt/format.h>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/node_ports.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/cache/stored_object.h"
#include "apiserver/custom/converter.h"
#include "apiserver/encryption/encrypting_store.h"
#include "apiserver/flow/phase.h"
#include "apiserver/registry/attempts.h"
#include "apiserver/registry/decoded_size.h"
#include "apiserver/registry/deletion.h"
#include "apiserver/registry/field_managers.h"
#include "apiserver/registry/identity.h"
#include "apiserver/registry/in_term.h"
#include "base/clock.h"
#include "base/later.h"
#include "base/random.h"
#include "kinds/defaults.h"
#include "kinds/gated.h"
#include "kinds/kind.h"
#include "kinds/status_metadata.h"
#include "kvstore/errors.h"
#include "schema/custom_resource.h"

namespace apiserver {

namespace pb = etcdserverpb;

namespace {

// Decoding, merging and validating such an object can each hold the loop for 100 ms. A mere yield
// between them would not let another request finish its round trip to the datastore.
constexpr std::size_t kLargeObjectBytes = 256 << 10;
constexpr base::Millis kPauseForOthers{5};
// More than a response shows.
constexpr std::size_t kMaxWarnings = 200;
constexpr int kNameAttempts = 8;
constexpr base::Millis kEventLeaseShare{300'000};
// The Events of a lease expire in one revision, for which all other writes wait.
constexpr std::size_t kEventsPerLease = 500;
// generateName: what remains of the 63 characters of a name beside the random part.
constexpr std::size_t kMaxGeneratedBase = 58;
constexpr int kSuffixLetters = 5;

bool is_event(const api::ResourceInfo& resource) {
    return resource.storage_prefix == "/registry/events";
}

api::meta::Time now() {
    return api::to_time(base::system_now());
}

api::ObjectPtr object_of(const CachedPtr& found) {
    return found ? found->object() : nullptr;
}

// A write may be looked at again when it is repeated: it is warned of once.
void warn(kinds::Warnings warnings, const WriteContext& context) {
    if (context.warnings == nullptr) return;
    auto& told = *context.warnings;
    for (auto& text : warnings)
        if (told.size() < kMaxWarnings && std::ranges::find(told, text) == told.end())
            told.push_back(std::move(text));
}

// What only the server says of a new object.
void clear_server_meta(api::meta::ObjectMeta* m) {
    m->clear_uid();
    m->clear_creationtimestamp();
    m->clear_deletiontimestamp();
    m->clear_deletiongraceperiodseconds();
    m->clear_selflink();
}

// Whether what a client sends may replace what is there.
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
    if (!errors.empty()) return api::invalid(asked, name, std::move(errors));
    return {};
}

// Null when the range is empty.
base::Result<CachedPtr> object_in(pb::RangeResponse* range, const ObjectCache& cache) {
    if (range->kvs().empty()) return CachedPtr();
    auto* kv = range->mutable_kvs(0);
    const char* why = why_undecodable(kv->value());
    auto found = Cached::make(cache.resource(), kv->key(), kv->mod_revision(),
                              std::move(*kv->mutable_value()));
    if (found == nullptr) return undecodable_value(kv->key(), why);
    return found;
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

// True if the datastore rejected the object for its size, and it may fit without its managedFields.
// Server-side apply cannot do without them.
bool may_retry_smaller(const base::Error& error, const WriteContext& context) {
    return api::http_status(error) == 413 && !context.applied && !context.drops_managed_fields;
}

// What a write returns once it has its revision. Of the object and its stored `value`, it keeps
// only the one that the caller needs.
class PendingResult {
  public:
    PendingResult(const api::ResourceInfo& asked, const WriteContext& context,
                  std::shared_ptr<api::Message> object, const std::string& value) {
        if (context.envelope != nullptr && api::is_envelope(value) &&
            asked.storage_version == asked.api_version()) {
            envelope_ = context.envelope;
            value_ = value;
        } else {
            object_ = std::move(object);
            if (asked.converted_by_webhook) value_ = value;
        }
    }

    // at(), where a webhook converts: the way back from the storage version may change the object.
    // As upstream, a failure leaves the write in place. A dry run's new object has revision 0.
    base::Task<api::ObjectPtr> converted_at(std::int64_t revision, Registry* registry,
                                            const api::ResourceInfo* asked) {
        const auto& m = api::meta_of(*object_);
        const std::string key = asked->storage_key(m.namespace_(), m.name());
        const CachedPtr stored = Cached::make(registry->caches().of(*asked).resource(), key,
                                              revision, std::move(value_));
        if (stored == nullptr) co_return undecodable_value(key);
        CO_TRY(const CachedPtr shown, co_await registry->converter().show(stored, *asked));
        if (revision != 0) co_return shown->object();
        auto unsaved = api::clone(*shown->object());
        api::mutable_meta(unsaved.get())->clear_resourceversion();
        co_return api::ObjectPtr(std::move(unsaved));
    }

    api::ObjectPtr at(std::int64_t revision) {
        if (object_) {
            api::mutable_meta(object_.get())->set_resourceversion(std::to_string(revision));
            return std::move(object_);
        }
        const auto stored = api::decode_envelope(value_);
        CHECK(stored.has_value());
        *envelope_ =
            api::encode_envelope_raw(stored->type, with_resource_version(stored->raw, revision));
        return nullptr;
    }

  private:
    std::shared_ptr<api::Message> object_;
    std::string value_;
    std::string* envelope_ = nullptr;
};

}  // namespace

WriteContext WriteContext::own() {
    WriteContext out;
    out.user = User::internal("apiserver");
    out.manager = "kube-apiserver";
    out.is_own = true;
    return out;
}

Registry::Registry(kvstore::Client& store, CacheSet& caches)
    : store_(store),
      caches_(caches),
      authorizer_(std::make_unique<Authorizer>(caches)),
      converter_(std::make_unique<Converter>(caches)),
      admission_(std::make_unique<Admission>(*this)) {}

Registry::~Registry() = default;

base::Task<std::string> Registry::encode(const api::ResourceInfo& resource, api::ObjectPtr object) {
    CO_TRY(const api::ObjectPtr stored,
           co_await converter_->to_stored(std::move(object), resource));
    co_return kinds::rules_of(resource).encode(resource, *stored);
}

base::Task<CachedPtr> Registry::get(const api::ResourceInfo& resource, std::string namespace_name,
                                    std::string name) {
    CO_TRY_VOID(co_await caches_.wait_fresh());
    CachedPtr found;
    if (caches_.of(resource).check_loaded()) {
        CO_TRY(found, get_cached(resource, namespace_name, name));
    } else {
        CO_TRY(found, co_await read_store(resource, resource.storage_key(namespace_name, name)));
        if (!found) co_return api::not_found(resource.qualified(), name);
    }
    co_return co_await converter_->show(std::move(found), resource);
}

base::Result<CachedPtr> Registry::get_cached(const api::ResourceInfo& resource,
                                             std::string_view namespace_name,
                                             std::string_view name) {
    const std::string key = resource.storage_key(namespace_name, name);
    TRY_VOID(caches_.of(resource).check_decodable(key));
    auto found = caches_.of(resource).find(key);
    if (!found) return api::not_found(resource.qualified(), name);
    return found;
}

base::Task<CachedPtr> Registry::read_store(const api::ResourceInfo& resource, std::string key) {
    const flow::PhaseScope phase(flow::Phase::kStore);
    pb::RangeRequest request;
    request.set_key(key);
    CO_TRY(auto answer, co_await store_.range(std::move(request)));
    co_return object_in(&answer, caches_.of(resource));
}

base::Task<std::int64_t> Registry::event_lease() {
    if (event_ttl_ <= base::Millis(0)) co_return std::int64_t{0};
    const auto at = base::steady_now();
    // Only one write replaces a full lease. The others use it until then.
    const bool is_full = ++events_written_ % kEventsPerLease == 0;
    if (lease_id_ != 0 && at < lease_renew_at_ && !is_full) co_return lease_id_;
    pb::LeaseGrantRequest request;
    const base::Millis share = std::min(kEventLeaseShare, event_ttl_ / 12);
    request.set_ttl(std::chrono::ceil<std::chrono::seconds>(event_ttl_ + share).count());
    CO_TRY(auto granted, co_await store_.lease_grant(std::move(request)));
    lease_id_ = granted.id();
    lease_renew_at_ = at + share;
    co_return lease_id_;
}

base::Task<std::optional<std::int64_t>> Registry::commit(const api::ResourceInfo& resource,
                                                         std::string key, pb::TxnRequest txn,
                                                         std::int64_t at_revision,
                                                         std::optional<api::LeaseTerm> term,
                                                         CachedPtr* found) {
    auto* compare = txn.add_compare();
    compare->set_key(key);
    compare->set_target(pb::Compare::MOD);
    compare->set_result(pb::Compare::EQUAL);
    compare->set_mod_revision(at_revision);
    txn.add_failure()->mutable_request_range()->set_key(std::move(key));
    const flow::PhaseScope phase(flow::Phase::kStore);
    auto committing = term ? commit_in_term(store_, caches_, std::move(txn), std::move(*term))
                           : store_.txn(std::move(txn));
    CO_TRY(auto done, co_await std::move(committing));
    if (done.succeeded()) {
        caches_.announce(done.header().revision());
        co_return std::optional<std::int64_t>(done.header().revision());
    }
    CO_TRY(*found,
           object_in(done.mutable_responses(0)->mutable_response_range(), caches_.of(resource)));
    co_return std::optional<std::int64_t>();
}

base::Task<std::optional<std::int64_t>> Registry::write(const api::ResourceInfo& resource,
                                                        std::string key, std::string value,
                                                        std::int64_t at_revision,
                                                        std::optional<api::LeaseTerm> term,
                                                        CachedPtr* found) {
    pb::TxnRequest txn;
    auto* put = txn.add_success()->mutable_request_put();
    put->set_key(key);
    put->set_value(std::move(value));
    if (is_event(resource)) {
        CO_TRY(const std::int64_t lease, co_await event_lease());
        put->set_lease(lease);
    }
    auto answer = co_await commit(resource, std::move(key), std::move(txn), at_revision,
                                  std::move(term), found);
    if (!answer) {
        // The events' lease may have been lost with a restored store: the next attempt makes
        // another.
        if (is_event(resource) && answer.error().code == base::Code::kNotFound) lease_id_ = 0;
        if (kvstore::errors::is(answer.error(), kvstore::errors::request_too_large()))
            co_return api::request_entity_too_large(answer.error().message);
        // From a remote datastore. Clients look for the text of kube-apiserver's etcd client.
        if (constexpr std::string_view kReceived = "grpc: received message larger";
            answer.error().message.starts_with(kReceived))
            co_return api::request_entity_too_large(
                "rpc error: code = ResourceExhausted desc = trying to send message larger" +
                answer.error().message.substr(kReceived.size()));
        // Not busy: it takes nothing until somebody makes room, and clients are to say so at once.
        if (kvstore::errors::is(answer.error(), kvstore::errors::no_space()))
            co_return base::internal_error(answer.error().message);
    }
    co_return answer;
}

base::Task<bool> Registry::erase(const api::ResourceInfo& resource, std::string key,
                                 std::int64_t at_revision, std::set<std::string> held,
                                 std::optional<api::LeaseTerm> term, CachedPtr* found) {
    pb::TxnRequest txn;
    txn.add_success()->mutable_request_delete_range()->set_key(key);
    // At once, so that who makes it anew finds its address free. A transaction takes only so many.
    constexpr int kAtOnce = 100;
    Reserved freed;
    while (!held.empty() && txn.success_size() < kAtOnce)
        txn.add_success()->mutable_request_delete_range()->set_key(
            *freed.insert(held.extract(held.begin())).position);
    CO_TRY(const auto erased, co_await commit(resource, std::move(key), std::move(txn), at_revision,
                                              std::move(term), found));
    if (erased && !freed.empty()) (void)co_await release_in_bitmap(store_, std::move(freed));
    if (erased) co_await admission_->release(std::move(held), nullptr);
    co_return erased.has_value();
}

base::Task<api::ObjectPtr> Registry::create_stored(const api::ResourceInfo& resource,
                                                   const api::ResourceInfo& asked,
                                                   std::string namespace_name,
                                                   std::unique_ptr<api::Message> object,
                                                   WriteContext context) {
    auto* m = api::mutable_meta(object.get());
    CO_TRY_VOID(match_namespace(resource, namespace_name, m));
    clear_server_meta(m);
    name_owners_once(m, context);
    kinds::set_defaults(resource, object.get());
    own_created(asked, context, object.get());
    std::shared_ptr<api::Message> shared = std::move(object);
    AdmittedWrite told{&asked, "", "CREATE", m->name(), m->namespace_(), shared, nullptr};
    CO_TRY_VOID(co_await admission_->admit(resource, told, context));

    // What follows is derived from what admission has left, and no webhook can undo it.
    m = api::mutable_meta(shared.get());
    CO_TRY_VOID(match_namespace(resource, told.namespace_name, m));
    clear_server_meta(m);
    name_owners_once(m, context, kAfterMutation);
    const bool generated = m->name().empty() && !m->generatename().empty();
    const std::string base_name = m->generatename().substr(0, kMaxGeneratedBase);
    if (generated) m->set_name(base_name + api::random_suffix(kSuffixLetters));
    m->set_uid(base::random_uuid());
    *m->mutable_creationtimestamp() = now();
    told.name = m->name();
    told.has_generated_name = generated;
    warn(kinds::drop_gated(shared.get(), nullptr), context);
    kinds::prepare_create(resource, shared.get());
    CO_TRY(Reserved reserved, co_await admission_->reserve(told, context));
    base::Status right;
    if (auto errors = kinds::validate_create(resource, *shared, asked); !errors.empty())
        right = api::invalid(asked, m->name(), std::move(errors));
    if (right) right = check_decoded_size(resource, *shared, nullptr, "");
    if (right) {
        warn(kinds::rules_of(resource).warnings(*shared, nullptr), context);
        right = co_await admission_->confirm(resource, told, context);
    }
    // As upstream, this is checked last: a dry run may carry a version, and "0" counts as unset.
    if (right && api::version_of(*shared) != 0 && !context.dry_run)
        right = api::bad_request("resourceVersion should not be set on objects to be created");
    if (!right) {
        co_await admission_->release(std::move(reserved), nullptr);
        co_return right.error();
    }
    if (context.dry_run) {
        CO_TRY(const CachedPtr there,
               co_await read_store(resource, resource.storage_key(m->namespace_(), m->name())));
        if (there) co_return name_is_taken(asked, *m, there->object());
        if (!asked.converted_by_webhook) co_return api::ObjectPtr(std::move(shared));
        CO_TRY(const std::string value, co_await encode(resource, shared));
        PendingResult result(asked, context, shared, value);
        co_return co_await result.converted_at(api::version_of(*shared), this, &asked);
    }
    for (int attempt = 0;; ++attempt) {
        CachedPtr found;
        // The version is the store's revision, and no part of what is stored.
        m->clear_resourceversion();
        std::string key = resource.storage_key(m->namespace_(), m->name());
        auto value = co_await encode(resource, shared);
        if (value)
            if (auto room = flow::admit_growth(0, value->size()); !room) value = room.error();
        if (!value) {
            co_await admission_->release(std::move(reserved), nullptr);
            co_return value.error();
        }
        PendingResult result(asked, context, shared, *value);
        auto written =
            co_await write(resource, std::move(key), std::move(*value), 0, context.term, &found);
        if (written && *written && asked.converted_by_webhook)
            co_return co_await result.converted_at(**written, this, &asked);
        if (written && *written) co_return result.at(**written);
        if (written && generated && attempt < kNameAttempts) {
            m->set_name(base_name + api::random_suffix(kSuffixLetters));
            continue;
        }
        if (!written && may_retry_smaller(written.error(), context)) {
            context.drops_managed_fields = true;
            m->clear_managedfields();
            continue;
        }
        // A write that may have happened keeps what was allocated for it; only a refusal gives it
        // back.
        if (!written) co_return written.error();
        co_await admission_->release(std::move(reserved), object_of(found));
        co_return name_is_taken(asked, *m, object_of(found));
    }
}

base::Task<Registry::Changed> Registry::change(const api::ResourceInfo& resource,
                                               const api::ResourceInfo& asked, CachedPtr current,
                                               const std::string& subresource,
                                               const Transform& transform,
                                               const WriteContext& context) {
    // A custom object is changed as the version that is asked for shows it.
    CO_TRY(const CachedPtr shown, co_await converter_->show(current, resource));
    const api::ObjectPtr old = shown->object();
    const std::string& name = api::meta_of(*old).name();
    Changed out;
    const bool is_large = current->size() >= kLargeObjectBytes;
    if (is_large && base::turn_is_over()) CO_TRY_VOID(co_await base::sleep_for(kPauseForOthers));
    CO_TRY(out.object, transform(*old));
    if (is_large && base::turn_is_over()) CO_TRY_VOID(co_await base::sleep_for(kPauseForOthers));
    auto* m = api::mutable_meta(out.object.get());
    if (subresource == "status" && !api::is_deleting(*old) &&
        std::ranges::count(kinds::kept_by_status(resource), "deletionTimestamp") > 0)
        m->clear_deletiontimestamp();
    CO_TRY_VOID(check_successor(asked, *m, api::meta_of(*old)));
    m->set_resourceversion(api::meta_of(*old).resourceversion());
    if (!context.is_patch) name_owners_once(m, context);
    ManagedFields sent = std::move(*m->mutable_managedfields());
    // First the defaults: what a client leaves out is no change.
    kinds::set_defaults(resource, out.object.get());
    own_changed(asked, context, subresource, *old, std::move(sent), out.object.get());
    if (subresource == "scale") drop_scale_times(out.object.get());
    const AdmittedWrite told{
        &asked, subresource, "UPDATE", name, api::meta_of(*old).namespace_(), out.object, old};
    CO_TRY_VOID(co_await admission_->admit(resource, told, context));
    m = api::mutable_meta(out.object.get());
    name_owners_once(m, context, kAfterMutation);
    if (context.drops_managed_fields) m->clear_managedfields();
    warn(kinds::drop_gated(out.object.get(), old.get()), context);
    kinds::prepare_update(resource, out.object.get(), *old, subresource);
    CO_TRY(out.reserved, co_await admission_->reserve(told, context));
    base::Status right;
    if (auto errors = kinds::validate_update(resource, *out.object, *old, subresource, asked);
        !errors.empty())
        right = api::invalid(asked, name, std::move(errors));
    if (right) right = check_decoded_size(resource, *out.object, old.get(), subresource);
    if (right) {
        warn(kinds::rules_of(resource).warnings(*out.object, old.get()), context);
        right = co_await admission_->confirm(resource, told, context);
    }
    // An update that omits a DaemonSet's template generation seems to change it.
    const bool may_be_same = context.applied || resource.kind == "DaemonSet";
    if (right) right = co_await set_value(resource, current, may_be_same, &out);
    if (right) co_return out;
    co_await admission_->release(std::move(out.reserved), old);
    co_return right.error();
}

base::Task<void> Registry::set_value(const api::ResourceInfo& resource, CachedPtr current,
                                     bool may_be_same, Changed* out) {
    api::mutable_meta(out->object.get())->clear_resourceversion();
    CO_TRY(const api::ObjectPtr stored, co_await converter_->to_stored(out->object, resource));
    const auto& rules = kinds::rules_of(resource);
    out->value = rules.encode(resource, *stored);
    out->same = out->value.size() == current->size() && out->value == current->bytes();
    if (out->same || !may_be_same) co_return base::Status();
    const auto old = current->object();
    const auto timed = api::clone(*stored);
    if (take_times(*old, timed.get()) && rules.encode(resource, *timed) == current->bytes()) {
        take_times(*old, out->object.get());
        out->value = current->bytes();
        out->same = true;
    }
    co_return base::Status();
}

base::Task<api::ObjectPtr> Registry::update_stored(const api::ResourceInfo& resource,
                                                   const api::ResourceInfo& asked,
                                                   std::string namespace_name, std::string name,
                                                   std::string subresource, Transform transform,
                                                   WriteContext context) {
    const std::string key = resource.storage_key(namespace_name, name);
    CachedPtr current;
    if (!admission_->asks_others()) current = caches_.of(resource).find(key);
    bool fresh = false;
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        if (!current && !fresh) {
            CO_TRY(current, co_await read_store(resource, key));
            fresh = true;
        }
        if (!current) co_return api::not_found(asked.qualified(), name);
        api::ObjectPtr old = current->object();
        auto changed = co_await change(resource, asked, current, subresource, transform, context);
        // The cache may be behind: what it has neither refuses a change nor makes it one that
        // changes nothing. A write on it is refused by the store.
        if (!fresh && (!changed || changed->same || context.dry_run)) {
            const std::int64_t cached = current->revision();
            CO_TRY(current, co_await read_store(resource, key));
            fresh = true;
            if (!current || current->revision() != cached) {
                if (changed)
                    co_await admission_->release(std::move(changed->reserved), object_of(current));
                continue;
            }
        }
        if (!changed) co_return changed.error();
        // The last finalizer of an object that is being deleted is gone: so is the object.
        const bool gone = is_due(*changed->object);
        // As upstream, an unchanged update rewrites an object whose encryption is out of date.
        if (changed->same && !gone && !context.dry_run)
            if (auto* encrypting = encryption::EncryptingStore::of(store_)) {
                CO_TRY(const bool stale, co_await encrypting->is_stale(key));
                changed->same = !stale;
            }
        Reserved freed = reserved_by(*old);
        for (const auto& kept : gone ? Reserved() : reserved_by(*changed->object))
            freed.erase(kept);
        // Freed before the wait for the datastore, the objects' memory serves the next request
        // while it is still in the processor's cache.
        old.reset();
        PendingResult result(asked, context, std::move(changed->object), changed->value);
        const std::int64_t revision = current->revision();
        // A no-op update creates no revision and no event.
        if (context.dry_run || (changed->same && !gone)) {
            if (!asked.converted_by_webhook) co_return result.at(revision);
            co_return co_await result.converted_at(revision, this, &asked);
        }
        if (gone) {
            freed.insert(changed->reserved.begin(), changed->reserved.end());
            CO_TRY(const bool erased, co_await erase(resource, key, revision, std::move(freed),
                                                     context.term, &current));
            if (erased) co_return result.at(revision);
        } else if (auto room = flow::admit_growth(current->size(), changed->value.size()); !room) {
            co_await admission_->release(std::move(changed->reserved), object_of(current));
            co_return room.error();
        } else {
            const auto written = co_await write(resource, key, std::move(changed->value), revision,
                                                context.term, &current);
            if (!written) {
                if (!may_retry_smaller(written.error(), context)) co_return written.error();
                context.drops_managed_fields = true;
            } else if (*written) {
                if (!freed.empty()) co_await admission_->release(std::move(freed), nullptr);
                if (asked.converted_by_webhook)
                    co_return co_await result.converted_at(**written, this, &asked);
                co_return result.at(**written);
            }
        }
        co_await admission_->release(std::move(changed->reserved), object_of(current));
        fresh = true;
    }
    co_return api::conflict(asked.qualified(), name);
}

}  // namespace apiserver
