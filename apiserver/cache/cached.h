#pragma once
// A stored object as the watch cache holds it, and a change to it. Any thread: all API workers
// share the same objects. A view in another version belongs to the worker that asked for it.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/sections.h"
#include "net/http.h"

namespace apiserver {

// One revision of one stored object. It holds only the stored bytes. The decoded object is made on
// demand and shared while anybody holds it; encodings are shared while anybody holds keep().
class Cached {
  public:
    // Null when the bytes are no object of the resource (anybody may write below /registry):
    // logged; the object still exists (ObjectCache::check_decodable). An object that
    // kube-apiserver wrote is brought into our form. `previous`, an earlier revision, saves work.
    static std::shared_ptr<const Cached> make(const api::ResourceInfo& resource, std::string key,
                                              std::int64_t revision, std::string_view bytes,
                                              const Cached* previous = nullptr);
    ~Cached();
    Cached(const Cached&) = delete;
    Cached& operator=(const Cached&) = delete;

    // The same object as of another revision.
    std::shared_ptr<const Cached> at(std::int64_t revision) const;
    // The object in the version of `resource`; itself for the one that is stored. Null when a
    // webhook has to say what that is, and was not asked yet (custom/converter.h).
    static std::shared_ptr<const Cached> in_version(const std::shared_ptr<const Cached>& object,
                                                    const api::ResourceInfo& resource);
    // What a webhook made of `object` for another version is kept with it until the definition
    // changes.
    static void keep_converted(const std::shared_ptr<const Cached>& object,
                               const api::ResourceInfo& resource, const api::Message& converted);

    // In which version of `resource` it is stored: after another one was chosen for storage, a
    // custom object may be in the one before.
    const api::ResourceInfo& stored_in(const api::ResourceInfo& resource) const;

    const api::ResourceInfo& resource() const { return resource_; }
    // Its key in the store.
    const std::string& key() const { return key_; }
    // Mod revision: the object's resourceVersion.
    std::int64_t revision() const { return revision_; }
    // As we store it: upstream's protobuf envelope; of custom resources, JSON.
    std::string bytes() const;
    // Of bytes().
    std::size_t size() const { return size_; }

    // These need no decoding. They describe the stored object.
    // Of a pod: the node that it is bound to.
    std::string_view node() const { return node_; }
    std::optional<std::string_view> label(std::string_view key) const;
    // The message without its resourceVersion. It is complete for pods and if is_protobuf();
    // otherwise it has only the labels.
    const api::Sections& sections() const { return message_; }
    // Whether it is stored as the protobuf message of its resource.
    bool is_protobuf() const { return text_ == nullptr; }
    // Whether it is stored as JSON in our form. Another writer's may need pruning, however recent.
    bool is_own_json() const;

    // Needs no decoding if is_protobuf().
    std::string uid() const;
    // With metadata.resourceVersion set. Never null.
    api::ObjectPtr object() const;
    // The same, and it stays decoded for as long as this exists. For small objects that many
    // requests read.
    api::ObjectPtr pinned_object() const;
    // Its JSON and its protobuf envelope as answers carry them.
    net::SharedBytes json() const;
    net::SharedBytes protobuf() const;
    // The message inside that envelope, as lists carry it.
    std::string message() const;
    // As a frame of a watch. `type` is a literal: "ADDED".
    net::SharedBytes json_event(const char* type) const;
    net::SharedBytes protobuf_event(const char* type) const;

    // While somebody holds this, what is made of the object stays, its views in other versions
    // too: watchers that read it at different times find what the first one made.
    struct Forms;
    using Kept = std::shared_ptr<Forms>;
    Kept keep() const;

  private:
    struct Views;
    struct Private {};

  public:
    // For std::make_shared.
    Cached(Private, const api::ResourceInfo& resource, std::int64_t generation, std::string key,
           std::int64_t revision, api::Sections message,
           std::shared_ptr<const api::Sections> text, std::size_t size);

  private:
    // Whether it is in the version of `resource` as that is defined now.
    bool is_in(const api::ResourceInfo& resource) const;
    // Of a custom resource: whether pruning and defaults are known to leave its text as it is.
    bool is_complete() const;
    // The version of a custom resource that its bytes name, or else the storage version.
    const api::ResourceInfo& stored_version(const api::ResourceInfo& resource) const;
    // The kept encoding in `slot` if it has this `type`; otherwise what `make` gives.
    enum class Encoding : std::uint8_t { kJson, kProtobuf, kJsonEvent, kProtobufEvent, kCount };
    template <class Make>
    net::SharedBytes encoded(Encoding slot, const char* type, Make make) const;
    // Null when the bytes are none.
    api::ObjectPtr decode() const;

    const api::ResourceInfo& resource_;
    // Of the definition of a custom resource when this was made.
    std::int64_t generation_;
    std::string key_;
    std::int64_t revision_;
    // It tells which schema has completed the bytes. Only at() makes it differ.
    std::int64_t written_at_ = revision_;
    const api::Sections message_;
    const std::shared_ptr<const api::Sections> text_;  // the stored bytes, unless is_protobuf()
    std::size_t size_;
    std::string_view node_;  // in message_
    // Guarded by mutex_of(this), as is the content of Forms.
    mutable std::weak_ptr<const api::Message> object_;
    mutable std::weak_ptr<Forms> kept_;
    mutable std::unique_ptr<Views> views_;
};
using CachedPtr = std::shared_ptr<const Cached>;

struct CacheEvent {
    std::int64_t revision = 0;
    CachedPtr object;    // null: deleted
    CachedPtr previous;  // null: created
    // What a deletion shows: the last state with the deletion's revision.
    CachedPtr tombstone;

    // What a client is shown of it.
    const Cached& shown() const { return object ? *object : *tombstone; }
};
using CacheEventPtr = std::shared_ptr<const CacheEvent>;

}  // namespace apiserver
