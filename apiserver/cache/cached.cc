#include "apiserver/cache/cached.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <mutex>

#include "api/arena.h"
#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/wire.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/util.h"
#include "apiserver/cache/stored_object.h"
#include "base/log.h"
#include "kinds/kind_rules.h"
#include "schema/custom_json.h"
#include "schema/custom_resource.h"

namespace apiserver {
namespace {

// Every built-in kind has its ObjectMeta here.
constexpr int kMetadataField = 1;
constexpr int kNodeNamePath[] = {api::core::Pod::kSpecFieldNumber,
                                 api::core::PodSpec::kNodeNameFieldNumber};

std::atomic<std::size_t> g_total_saving = 0;

api::TypeMeta type_meta(const api::ResourceInfo& r) {
    return {r.api_version(), std::string(r.kind)};
}

bool is_pod_resource(const api::ResourceInfo& resource) {
    return resource.group.empty() && resource.kind == "Pod";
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

// Whether `message` begins with its metadata and has it only once, as message() requires.
bool begins_with_metadata(std::string_view message) {
    api::wire::Field field;
    if (!api::wire::take_field(&message, &field) || field.number != kMetadataField ||
        !field.is_delimited)
        return false;
    while (api::wire::take_field(&message, &field))
        if (field.number == kMetadataField) return false;
    return true;
}

// `message`, which begins_with_metadata(), reduced to its labels and a pod's node.
std::string digest_of(const api::ResourceInfo& resource, std::string_view message) {
    static constexpr int kMetadata[] = {kMetadataField};
    std::string_view metadata = api::wire::find(message, kMetadata).value_or("");
    std::string labels;
    for (api::wire::Field field; api::wire::take_field(&metadata, &field);)
        if (field.number == api::meta::ObjectMeta::kLabelsFieldNumber && field.is_delimited)
            api::wire::append_field(&labels, field.number, field.bytes);
    std::string out;
    api::wire::append_field(&out, kMetadataField, labels);
    if (is_pod_resource(resource)) {
        std::string spec;
        api::wire::append_field(&spec, kNodeNamePath[1],
                                api::wire::find(message, kNodeNamePath).value_or(""));
        api::wire::append_field(&out, kNodeNamePath[0], spec);
    }
    out.shrink_to_fit();
    return out;
}

std::shared_ptr<api::Message> decode_in_arena(const api::ResourceInfo& resource,
                                              std::string_view message) {
    auto out = api::new_in_arena(resource.prototype(), message.size());
    return out->ParseFromArray(message.data(), static_cast<int>(message.size())) ? out : nullptr;
}

}  // namespace

std::string with_resource_version(std::string_view message, std::int64_t revision) {
    constexpr int kVersion = api::meta::ObjectMeta::kResourceVersionFieldNumber;
    api::wire::Field stored;
    CHECK(api::wire::take_field(&message, &stored) && stored.number == kMetadataField);
    // The resourceVersion goes where an encoder would put it, in place of any that was stored.
    std::string metadata;
    metadata.reserve(stored.bytes.size() + 24);
    bool has_version = false;
    for (api::wire::Field field;;) {
        const std::string_view before = stored.bytes;
        const bool more = api::wire::take_field(&stored.bytes, &field);
        if ((!more || field.number >= kVersion) && !std::exchange(has_version, true))
            api::wire::append_field(&metadata, kVersion, std::to_string(revision));
        if (!more) break;
        if (field.number != kVersion || !field.is_delimited)
            metadata.append(before.substr(0, before.size() - stored.bytes.size()));
    }
    std::string out;
    out.reserve(metadata.size() + message.size() + 8);
    api::wire::append_field(&out, kMetadataField, metadata);
    out.append(message);
    return out;
}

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
    std::vector<CachedPtr> converted;
    api::ObjectPtr pinned;
};

Cached::Cached(Private, const api::ResourceInfo& resource, std::int64_t generation, std::string key,
               std::int64_t revision, api::PackedBytes bytes)
    : resource_(resource),
      generation_(generation),
      key_(std::move(key)),
      revision_(revision),
      bytes_(std::move(bytes)) {
    g_total_saving += bytes_.saving();
}

Cached::~Cached() {
    g_total_saving -= bytes_.saving();
}

std::size_t Cached::total_saving() {
    return g_total_saving;
}

bool Cached::is_in(const api::ResourceInfo& resource) const {
    return &resource_ == &resource && generation_ == resource.generation;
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

bool Cached::index_in_place(std::string* bytes, api::Packer* packer) {
    static constexpr int kSelfLink[] = {kMetadataField,
                                        api::meta::ObjectMeta::kSelfLinkFieldNumber};
    if (!api::is_envelope(*bytes) || !resource_.has_own_message()) return false;
    const auto envelope = api::decode_envelope(*bytes);
    if (!envelope || envelope->type.kind != resource_.kind ||
        envelope->type.api_version != resource_.storage_version ||
        envelope->type.api_version != resource_.api_version())
        return false;
    const std::string_view message = envelope->raw;
    // Only kube-apiserver writes a selfLink (is_written_by_go).
    if (!api::wire::is_well_formed(*resource_.prototype().GetDescriptor(), message) ||
        !begins_with_metadata(message) || api::wire::find(message, kSelfLink))
        return false;
    message_offset_ = static_cast<std::uint32_t>(message.data() - bytes->data());
    message_size_ = static_cast<std::uint32_t>(message.size());
    set_digest(digest_of(resource_, message));
    // Leases change too often to repay compression. Every node lists the Services with a field
    // selector, which would decompress them all.
    const auto kind = resource_.kind;
    const bool packs = packer != nullptr && kind != "Lease" && kind != "Service";
    bytes_ = packs ? packer->pack(kind, std::move(*bytes)) : api::PackedBytes(std::move(*bytes));
    g_total_saving += bytes_.saving();
    return true;
}

void Cached::set_digest(std::string digest) {
    digest_ = std::move(digest);
    if (is_pod_resource(resource_)) node_ = api::wire::find(digest_, kNodeNamePath).value_or("");
}

void Cached::index_digest(const api::Message& object) {
    api::meta::PartialObjectMetadata labels;
    *labels.mutable_metadata()->mutable_labels() = api::meta_of(object).labels();
    set_digest(is_pod_resource(resource_) ? object.SerializeAsString()
                                          : labels.SerializeAsString());
}

std::string Cached::bytes() const {
    std::string buffer;
    return std::string(bytes_.unpack(&buffer));
}

std::string_view Cached::wire(std::string* buffer) const {
    if (!is_protobuf()) return digest_;
    return bytes_.unpack(buffer).substr(message_offset_, message_size_);
}

std::optional<std::string_view> Cached::label(std::string_view key) const {
    static constexpr int kLabels[] = {kMetadataField, api::meta::ObjectMeta::kLabelsFieldNumber};
    return api::wire::find_in_map(digest_, kLabels, key);
}

std::string Cached::uid() const {
    static constexpr int kUid[] = {kMetadataField, api::meta::ObjectMeta::kUidFieldNumber};
    if (!is_protobuf()) return api::meta_of(*object()).uid();
    std::string buffer;
    return std::string(api::wire::find(wire(&buffer), kUid).value_or(""));
}

std::shared_ptr<const Cached> Cached::make(const api::ResourceInfo& resource, std::string key,
                                           std::int64_t revision, std::string bytes,
                                           api::Packer* packer) {
    auto out = std::make_shared<Cached>(Private(), resource, resource.generation, std::move(key),
                                        revision, api::PackedBytes(""));
    if (out->index_in_place(&bytes, packer)) return out;
    auto object = decode_stored(resource, bytes);
    if (object != nullptr && is_written_by_go(*object)) {
        // Once, so that later decoding and the registry's comparison of bytes cost nothing extra.
        if (auto ours = normalize_envelope(resource, bytes); !ours.empty()) {
            bytes = std::move(ours);
            if (out->index_in_place(&bytes, packer)) return out;
            object = decode_stored(resource, bytes);
        }
    }
    if (object != nullptr) {
        out->bytes_ = api::PackedBytes(std::move(bytes));
        out->index_digest(*object);
        return out;
    }
    if (is_encrypted(bytes))
        LOG_WARN("apiserver", "revision {}: {}", revision, missing_key(out->key_, bytes).message);
    else
        LOG_ERROR("apiserver", "revision {}: {}", revision, undecodable_value(out->key_).message);
    return nullptr;
}

std::shared_ptr<const Cached> Cached::at(std::int64_t revision) const {
    auto out = std::make_shared<Cached>(Private(), resource_, generation_, key_, revision, bytes_);
    out->message_offset_ = message_offset_;
    out->message_size_ = message_size_;
    out->set_digest(digest_);
    std::vector<CachedPtr> converted;
    if (const std::lock_guard lock(mutex_of(this)); views_ != nullptr)
        converted = views_->converted;
    if (converted.empty()) return out;
    out->views_ = std::make_unique<Views>();
    for (const auto& object : converted)
        out->views_->converted.push_back(object->at(revision));
    return out;
}

api::ObjectPtr Cached::decode() const {
    std::string buffer;
    const std::shared_ptr<api::Message> message =
        is_protobuf() ? decode_in_arena(resource_, wire(&buffer))
                      : decode_stored(resource_, bytes_.unpack(&buffer));
    if (message != nullptr)
        api::mutable_meta(message.get())->set_resourceversion(std::to_string(revision_));
    return message;
}

std::shared_ptr<const Cached> Cached::in_version(const std::shared_ptr<const Cached>& object,
                                                 const api::ResourceInfo& resource) {
    if (object == nullptr || &object->resource_ == &resource) return object;
    if (resource.converted_by_webhook) {
        if (auto converted = object->converted(resource)) return converted;
        if (&object->stored_in(resource) != &resource) return nullptr;
    }
    CachedPtr last;
    Kept kept;
    {
        const std::lock_guard lock(mutex_of(object.get()));
        if (object->views_ != nullptr) last = object->views_->last.lock();
        kept = object->kept_.lock();
        if (kept)
            for (const auto& [view, of_view] : kept->views)
                if (view->is_in(resource)) return view;
    }
    if (last && last->is_in(resource)) return last;
    // Not make_shared, as in keep().
    const std::shared_ptr<Cached> view = std::make_unique<Cached>(
        Private(), resource, resource.generation, object->key_, object->revision_, object->bytes_);
    view->views_ = std::make_unique<Views>();
    view->views_->source = object;
    Kept of_view = kept ? view->keep() : nullptr;
    const std::lock_guard lock(mutex_of(object.get()));
    if (object->views_ == nullptr) object->views_ = std::make_unique<Views>();
    object->views_->last = view;
    if (kept) kept->views.emplace_back(view, std::move(of_view));
    return view;
}

const api::ResourceInfo& Cached::stored_in(const api::ResourceInfo& resource) const {
    if (!resource.converted_by_webhook) return resource;
    std::string buffer;
    const auto type = api::peek_type(bytes_.unpack(&buffer));
    const auto* found =
        type ? kinds::rules_of(resource).in_version(resource, type->api_version) : nullptr;
    return found == nullptr ? resource.custom->stored().info() : *found;
}

void Cached::keep_converted(const std::shared_ptr<const Cached>& object,
                            const api::ResourceInfo& resource, const api::Message& converted) {
    auto view = std::make_shared<Cached>(
        Private(), resource, resource.generation, object->key_, object->revision_,
        api::PackedBytes(api::to_json(converted, type_meta(resource))));
    const std::lock_guard lock(mutex_of(object.get()));
    if (object->views_ == nullptr) object->views_ = std::make_unique<Views>();
    auto& kept = object->views_->converted;
    std::erase_if(kept, [&](const CachedPtr& old) { return &old->resource_ == &resource; });
    kept.push_back(std::move(view));
}

std::shared_ptr<const Cached> Cached::converted(const api::ResourceInfo& resource) const {
    const std::lock_guard lock(mutex_of(this));
    if (views_ == nullptr) return nullptr;
    for (const auto& object : views_->converted)
        if (object->is_in(resource)) return object;
    return nullptr;
}

api::ObjectPtr Cached::object() const {
    std::unique_lock lock(mutex_of(this));
    if (auto held = object_.lock()) return held;
    const Cached* const source = views_ != nullptr ? views_->source.get() : nullptr;
    lock.unlock();
    api::ObjectPtr made;
    if (source == nullptr) {
        made = decode();
    } else {
        // Our JSON starts with the kind. Another writer's may need pruning, however recent it is.
        std::string buffer;
        const bool is_ours =
            resource_.has_own_message() || bytes_.unpack(&buffer).starts_with(R"({"kind":)");
        made =
            kinds::rules_of(resource_).shown(resource_, source->object(), is_ours ? revision_ : 0);
    }
    CHECK(made != nullptr, "{} was valid when it was cached", key_);
    lock.lock();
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
        std::string buffer;
        auto ready = is_protobuf()
                         ? std::nullopt
                         : api::answer_as_stored(resource_, bytes_.unpack(&buffer), revision_);
        return ready ? std::move(*ready) : api::to_json(*object(), type_meta(resource_));
    });
}

net::SharedBytes Cached::json_event(const char* type) const {
    return encoded(Encoding::kJsonEvent, type,
                   [&] { return api::json_watch_frame(type, *json()); });
}

std::string Cached::message() const {
    if (!is_protobuf()) return api::stable_bytes(*object());
    std::string buffer;
    return with_resource_version(wire(&buffer), revision_);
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
