#include "apiserver/cache/cached.h"

#include <algorithm>
#include <array>
#include <mutex>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/wire.h"
#include "api/shared_spec.h"
#include "api/util.h"
#include "apiserver/encryption/stored_object.h"
#include "base/log.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/custom_json.h"
#include "api/schema/custom_resource.h"

namespace apiserver {
namespace {

// Every built-in kind has its ObjectMeta here.
constexpr int kMetadataField = 1;

api::TypeMeta type_meta(const api::ResourceInfo& r) {
    return {r.api_version(), std::string(r.kind)};
}

std::span<const int> node_name_path(const api::ResourceInfo& resource) {
    return kinds::rules_of(resource).facts().node_name_path;
}

// Held only to copy or set pointers, and never two at a time. One for each object would add 40
// bytes to each.
std::mutex& mutex_of(const Cached* object) {
    struct alignas(64) Stripe {
        std::mutex mutex;
    };
    static std::array<Stripe, 251> stripes;
    return stripes[reinterpret_cast<std::uintptr_t>(object) % stripes.size()].mutex;
}

// Nullopt unless `bytes` is an envelope in our form, which can be served without decoding it.
std::optional<api::Sections> message_in(const api::ResourceInfo& resource, std::string_view bytes,
                                        const Cached* previous) {
    static constexpr int kSelfLink[] = {kMetadataField,
                                        api::meta::ObjectMeta::kSelfLinkFieldNumber};
    if (!api::is_envelope(bytes) || !resource.has_own_message()) return std::nullopt;
    const auto envelope = api::decode_envelope(bytes);
    // Only kube-apiserver writes a selfLink (is_written_by_go).
    if (!envelope || envelope->type.kind != resource.kind ||
        envelope->type.api_version != resource.storage_version ||
        envelope->type.api_version != resource.api_version() ||
        api::wire::find(envelope->raw, kSelfLink))
        return std::nullopt;
    return api::Sections::of_message(*resource.prototype().GetDescriptor(), envelope->raw,
                                     previous != nullptr ? &previous->sections() : nullptr);
}

// What selectors and the Node authorizer read of an object that is stored in another form.
api::Sections digest_of(const api::ResourceInfo& resource, api::Message* object) {
    api::meta::PartialObjectMetadata labels;
    *labels.mutable_metadata()->mutable_labels() = api::mutable_meta(object)->labels();
    if (!node_name_path(resource).empty())
        object->DiscardUnknownFields();
    else
        object = &labels;
    return api::Sections::of_message(*object->GetDescriptor(), api::stable_bytes(*object)).value();
}

// Changes with the spec of a custom resource's CRD.
std::string definition_of(const api::ResourceInfo& resource) {
    const auto& m = resource.custom->definition().metadata();
    return m.uid() + std::to_string(m.generation());
}

// Identifies the schema of one version of a CRD, on any worker.
using SchemaId = std::pair<std::int64_t, std::ptrdiff_t>;
SchemaId schema_id(const api::CustomResource& custom) {
    return {api::version_of(custom.definition()),
            std::ranges::find(custom.versions(), &custom) - custom.versions().begin()};
}

std::shared_ptr<const api::Sections> share_text(std::string_view text) {
    return std::make_shared<const api::Sections>(api::Sections::of_text(text));
}

}  // namespace

struct Cached::Forms {
    struct Encoded {
        const char* type = nullptr;  // of an event: nearly all watchers see the same
        net::SharedBytes bytes;
    };
    api::ObjectPtr object;
    std::array<Encoded, static_cast<std::size_t>(Encoding::kCount)> encoded;
    std::vector<std::pair<CachedPtr, Kept>> views;  // each worker has its own
};

struct Cached::Views {
    CachedPtr source;  // of a view: what is stored
    std::weak_ptr<const Cached> last;  // shared as long as it is held
    // What webhooks have made of it, for any worker.
    struct Converted {
        std::string version;
        std::string definition;  // definition_of()
        std::shared_ptr<const api::Sections> text;
        std::size_t size = 0;
    };
    std::vector<Converted> converted;
    api::ObjectPtr pinned;
    SchemaId complete_in;  // the last schema that had nothing to prune or to default
};

Cached::Cached(Private, const api::ResourceInfo& resource, std::int64_t generation, std::string key,
               std::int64_t revision, api::Sections message,
               std::shared_ptr<const api::Sections> text, std::size_t size)
    : resource_(resource),
      generation_(generation),
      key_(std::move(key)),
      revision_(revision),
      message_(std::move(message)),
      text_(std::move(text)),
      size_(size) {
    if (const auto path = node_name_path(resource); !path.empty())
        node_ = message_.find(path).value_or("");
}

Cached::~Cached() = default;

bool Cached::is_in(const api::ResourceInfo& resource) const {
    return &resource_ == &resource && generation_ == resource.generation;
}

bool Cached::is_complete() const {
    if (is_own_json() && written_at_ >= resource_.complete_since) return true;
    std::unique_lock lock(mutex_of(this));
    const Cached* const source = views_ != nullptr ? views_->source.get() : nullptr;
    lock.unlock();
    if (source == nullptr) return true;  // a webhook's result
    const std::lock_guard of_source(mutex_of(source));
    return source->views_->complete_in == schema_id(*resource_.custom);
}

Cached::Kept Cached::keep() const {
    const std::lock_guard lock(mutex_of(this));
    if (auto kept = kept_.lock()) return kept;
    // Not make_shared, whose whole allocation the weak pointer would retain.
    Kept kept = std::make_unique<Forms>();
    kept->object = object_.lock();
    kept_ = kept;
    return kept;
}

std::string Cached::bytes() const {
    return text_ ? text_->join() : api::encode_envelope_raw(type_meta(resource_), message_.join());
}

bool Cached::is_own_json() const {
    return text_ && text_->starts_with(R"({"kind":)");
}

std::optional<std::string_view> Cached::label(std::string_view key) const {
    return message_.find_in_metadata(api::meta::ObjectMeta::kLabelsFieldNumber, key);
}

std::string Cached::uid() const {
    static constexpr int kUid[] = {kMetadataField, api::meta::ObjectMeta::kUidFieldNumber};
    if (!is_protobuf()) return api::meta_of(*object()).uid();
    return std::string(message_.find(kUid).value_or(""));
}

std::shared_ptr<const Cached> Cached::make(const api::ResourceInfo& resource, std::string key,
                                           std::int64_t revision, std::string_view bytes,
                                           const Cached* previous) {
    if (auto message = message_in(resource, bytes, previous))
        return std::make_shared<Cached>(Private(), resource, resource.generation, std::move(key),
                                        revision, std::move(*message), nullptr, bytes.size());
    if (const auto object = decode_stored(resource, bytes)) {
        // Once, so that later decoding and the registry's comparison of bytes cost nothing extra.
        if (is_written_by_go(*object))
            if (auto ours = normalize_envelope(resource, bytes); !ours.empty() && ours != bytes)
                return make(resource, std::move(key), revision, ours);
        return std::make_shared<Cached>(Private(), resource, resource.generation, std::move(key),
                                        revision, digest_of(resource, object.get()),
                                        share_text(bytes), bytes.size());
    }
    if (is_encrypted(bytes))
        LOG_WARN("apiserver", "revision {}: {}", revision, missing_key(key, bytes).message);
    else
        LOG_ERROR("apiserver", "revision {}: {}", revision, undecodable_value(key).message);
    return nullptr;
}

std::shared_ptr<const Cached> Cached::at(std::int64_t revision) const {
    auto out = std::make_shared<Cached>(Private(), resource_, generation_, key_, revision, message_,
                                        text_, size_);
    out->written_at_ = written_at_;
    if (const std::lock_guard lock(mutex_of(this)); views_ && !views_->converted.empty())
        out->views_ = std::make_unique<Views>(Views{.converted = views_->converted});
    return out;
}

api::ObjectPtr Cached::decode() const {
    if (is_protobuf()) return api::decode_shared(resource_.prototype(), message_.join(revision_));
    const std::shared_ptr<api::Message> message = decode_stored(resource_, bytes());
    if (message != nullptr)
        api::mutable_meta(message.get())->set_resourceversion(std::to_string(revision_));
    return message;
}

std::shared_ptr<const Cached> Cached::in_version(const std::shared_ptr<const Cached>& object,
                                                 const api::ResourceInfo& resource) {
    if (object == nullptr || &object->resource_ == &resource) return object;
    std::optional<Views::Converted> converted;
    CachedPtr last;
    Kept kept;
    {
        const std::lock_guard lock(mutex_of(object.get()));
        if (object->views_ != nullptr) last = object->views_->last.lock();
        kept = object->kept_.lock();
        if (kept)
            for (const auto& [view, of_view] : kept->views)
                if (view->is_in(resource)) return view;
        if (resource.converted_by_webhook && object->views_ != nullptr)
            for (const auto& one : object->views_->converted)
                if (one.version == resource.version && one.definition == definition_of(resource))
                    converted = one;
    }
    if (last && last->is_in(resource)) return last;
    if (!converted && &object->stored_in(resource) != &resource) return nullptr;
    static const auto kNoText = share_text("");  // a built-in kind is converted from its source
    // Not make_shared, as in keep().
    const std::shared_ptr<Cached> view = std::make_unique<Cached>(
        Private(), resource, resource.generation, object->key_, object->revision_, object->message_,
        converted ? converted->text : object->text_ ? object->text_ : kNoText,
        converted ? converted->size : object->size_);
    view->written_at_ = object->written_at_;
    if (!converted) view->views_ = std::make_unique<Views>(Views{.source = object});
    Kept of_view = kept ? view->keep() : nullptr;
    const std::lock_guard lock(mutex_of(object.get()));
    if (object->views_ == nullptr) object->views_ = std::make_unique<Views>();
    object->views_->last = view;
    if (kept) kept->views.emplace_back(view, std::move(of_view));
    return view;
}

const api::ResourceInfo& Cached::stored_in(const api::ResourceInfo& resource) const {
    return resource.converted_by_webhook ? stored_version(resource) : resource;
}

const api::ResourceInfo& Cached::stored_version(const api::ResourceInfo& resource) const {
    if (resource.custom->versions().size() == 1) return resource;
    const auto type = api::peek_type(bytes());
    const auto* found =
        type ? kinds::rules_of(resource).in_version(resource, type->api_version) : nullptr;
    return found == nullptr ? resource.custom->stored().info() : *found;
}

void Cached::keep_converted(const std::shared_ptr<const Cached>& object,
                            const api::ResourceInfo& resource, const api::Message& converted) {
    const auto as_stored = api::clone(converted);
    api::mutable_meta(as_stored.get())->clear_resourceversion();
    const std::string json = api::to_json(*as_stored, type_meta(resource));
    Views::Converted result{std::string(resource.version), definition_of(resource),
                            share_text(json), json.size()};
    const std::lock_guard lock(mutex_of(object.get()));
    if (object->views_ == nullptr) object->views_ = std::make_unique<Views>();
    auto& kept = object->views_->converted;
    std::erase_if(kept, [&](const auto& old) { return old.version == resource.version; });
    kept.push_back(std::move(result));
}

api::ObjectPtr Cached::object() const {
    std::unique_lock lock(mutex_of(this));
    if (auto held = object_.lock()) return held;
    const Cached* const source = views_ != nullptr ? views_->source.get() : nullptr;
    lock.unlock();
    api::ObjectPtr made = source == nullptr ? decode() : source->object();
    if (source != nullptr && (resource_.custom == nullptr || !is_complete())) {
        const api::ObjectPtr stored = made;
        made = resource_.custom == nullptr
                   ? kinds::rules_of(resource_).shown(resource_, stored, 0)
                   : api::complete_custom(resource_, stored, 0,
                                          *source->stored_version(resource_).custom);
        if (resource_.custom != nullptr && made == stored) {
            const std::lock_guard of_source(mutex_of(source));
            source->views_->complete_in = schema_id(*resource_.custom);
        }
    }
    CHECK(made != nullptr, "{} was valid when it was cached", key_);
    lock.lock();
    // Workers get a change at the same time, and each may hold its result for long.
    if (auto first = object_.lock()) {
        lock.unlock();
        return first;
    }
    object_ = made;
    if (const auto kept = kept_.lock()) kept->object = made;
    return made;
}

api::ObjectPtr Cached::pinned_object() const {
    api::ObjectPtr decoded = object();
    const std::lock_guard lock(mutex_of(this));
    if (views_ == nullptr) views_ = std::make_unique<Views>();
    if (views_->pinned == nullptr) views_->pinned = decoded;
    return decoded;
}

template <class Make>
net::SharedBytes Cached::encoded(Encoding slot, const char* type, Make make) const {
    std::unique_lock lock(mutex_of(this));
    const Kept kept = kept_.lock();
    auto* known = kept ? &kept->encoded[static_cast<std::size_t>(slot)] : nullptr;
    if (known != nullptr && known->bytes && known->type == type) return known->bytes;
    lock.unlock();
    net::SharedBytes made = net::share(make());
    if (known == nullptr) return made;
    lock.lock();
    *known = {type, made};
    return made;
}

net::SharedBytes Cached::json() const {
    return encoded(Encoding::kJson, nullptr, [this] {
        const bool is_custom = resource_.custom != nullptr && is_own_json();
        // This finds out whether it is complete, so the first response equals the later ones.
        const api::ObjectPtr decoded = is_custom && is_complete() ? nullptr : object();
        if (is_custom && is_complete())
            if (auto ready = api::answer_as_stored(resource_, bytes(), revision_))
                return std::move(*ready);
        return api::to_shared_json(decoded ? decoded : object(), type_meta(resource_));
    });
}

net::SharedBytes Cached::json_event(const char* type) const {
    return encoded(Encoding::kJsonEvent, type,
                   [&] { return api::json_watch_frame(type, *json()); });
}

std::string Cached::message() const {
    if (!is_protobuf()) return api::stable_bytes(*object());
    return message_.join(revision_);
}

net::SharedBytes Cached::protobuf() const {
    return encoded(Encoding::kProtobuf, nullptr,
                   [this] { return api::encode_envelope_raw(type_meta(resource_), message()); });
}

net::SharedBytes Cached::protobuf_event(const char* type) const {
    return encoded(Encoding::kProtobufEvent, type,
                   [&] { return api::protobuf_watch_frame(type, *protobuf()); });
}

}  // namespace apiserver
