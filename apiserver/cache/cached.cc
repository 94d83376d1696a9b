#include "apiserver/cache/cached.h"

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/cache/stored_object.h"
#include "base/log.h"
#include "kinds/kind_rules.h"
#include "schema/custom_json.h"
#include "schema/custom_resource.h"

namespace apiserver {
namespace {

api::TypeMeta type_meta(const api::ResourceInfo& r) {
    return {r.api_version(), std::string(r.kind)};
}

}  // namespace

Cached::Cached(const api::ResourceInfo& resource, std::string key, std::int64_t revision,
               std::string bytes)
    : resource_(resource),
      key_(std::move(key)),
      revision_(revision),
      bytes_(std::move(bytes)),
      generation_(resource.generation) {}

bool Cached::is_in(const api::ResourceInfo& resource) const {
    return &resource_ == &resource && generation_ == resource.generation;
}

struct Cached::Forms {
    api::ObjectPtr object;
    net::SharedBytes json;
    net::SharedBytes protobuf;
    net::SharedBytes event;
    CachedPtr view;
    Kept of_view;
};

Cached::Kept Cached::keep() const {
    if (auto kept = kept_.lock()) return kept;
    auto kept = std::make_shared<Forms>(
        Forms{object_.lock(), json_.lock(), protobuf_.lock(), event_.lock()});
    kept_ = kept;
    return kept;
}

template <class T, class Make>
std::shared_ptr<const T> Cached::once(std::weak_ptr<const T>* slot,
                                      std::shared_ptr<const T> Forms::*form, Make make) const {
    if (auto have = slot->lock()) return have;
    std::shared_ptr<const T> made = make();
    *slot = made;
    if (const auto kept = kept_.lock()) (*kept).*form = made;
    return made;
}

std::shared_ptr<const Cached> Cached::make(const api::ResourceInfo& resource, std::string key,
                                           std::int64_t revision, std::string bytes,
                                           api::ObjectPtr* decoded) {
    std::shared_ptr<Cached> out(new Cached(resource, std::move(key), revision, std::move(bytes)));
    auto object = out->decode();
    if (object != nullptr && is_written_by_go(*object)) {
        // Once, so that later decoding and the registry's comparison of bytes cost nothing extra.
        if (auto ours = normalize_envelope(resource, out->bytes_); !ours.empty()) {
            out->bytes_ = std::move(ours);
            object = out->decode();
        }
    }
    if (object != nullptr) {
        if (object->GetDescriptor() == api::core::Pod::descriptor())
            out->node_ = api::as<api::core::Pod>(*object).spec().nodename();
        if (decoded != nullptr) out->object_ = *decoded = object;
        return out;
    }
    LOG_ERROR("apiserver", "revision {}: {}", revision, undecodable_value(out->key_).message);
    return nullptr;
}

std::shared_ptr<const Cached> Cached::at(std::int64_t revision) const {
    std::shared_ptr<Cached> out(new Cached(resource_, key_, revision, bytes_));
    out->node_ = node_;
    out->generation_ = generation_;
    for (const auto& object : converted_)
        out->converted_.push_back(object->at(revision));
    return out;
}

api::ObjectPtr Cached::decode() const {
    std::shared_ptr<api::Message> message = decode_stored(resource_, bytes_);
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
    if (auto view = object->view_.lock(); view && view->is_in(resource)) return view;
    std::shared_ptr<Cached> view(
        new Cached(resource, object->key_, object->revision_, object->bytes_));
    view->source_ = object;
    object->view_ = view;
    if (const auto kept = object->kept_.lock()) {
        kept->view = view;
        kept->of_view = view->keep();
    }
    return view;
}

const api::ResourceInfo& Cached::stored_in(const api::ResourceInfo& resource) const {
    if (!resource.converted_by_webhook) return resource;
    const auto type = api::peek_type(bytes_);
    const auto* found =
        type ? kinds::rules_of(resource).in_version(resource, type->api_version) : nullptr;
    return found == nullptr ? resource.custom->stored().info() : *found;
}

void Cached::keep_converted(const std::shared_ptr<const Cached>& object,
                            const api::ResourceInfo& resource, const api::Message& converted) {
    auto& kept = object->converted_;
    std::erase_if(kept, [&](const CachedPtr& old) { return &old->resource_ == &resource; });
    std::shared_ptr<const Cached> view(new Cached(resource, object->key_, object->revision_,
                                                  api::to_json(converted, type_meta(resource))));
    kept.push_back(std::move(view));
}

std::shared_ptr<const Cached> Cached::converted(const api::ResourceInfo& resource) const {
    for (const auto& object : converted_)
        if (object->is_in(resource)) return object;
    return nullptr;
}

api::ObjectPtr Cached::object() const {
    return once(&object_, &Forms::object, [this]() -> api::ObjectPtr {
        if (source_ != nullptr)
            return kinds::rules_of(resource_).shown(resource_, source_->object(), revision_);
        auto decoded = decode();
        CHECK(decoded != nullptr, "{} decoded successfully when it was cached", key_);
        return decoded;
    });
}

net::SharedBytes Cached::json() const {
    return once(&json_, &Forms::json, [this] {
        auto ready = api::answer_as_stored(resource_, bytes_, revision_);
        return net::share(ready ? std::move(*ready)
                                : api::to_json(*object(), type_meta(resource_)));
    });
}

net::SharedBytes Cached::json_event(const char* type) const {
    if (std::exchange(event_type_, type) != type) event_.reset();
    return once(&event_, &Forms::event,
                [&] { return net::share(api::json_watch_frame(type, *json())); });
}

net::SharedBytes Cached::protobuf() const {
    return once(&protobuf_, &Forms::protobuf, [this] {
        return net::share(api::encode_envelope(type_meta(resource_), *object()));
    });
}

}  // namespace apiserver
