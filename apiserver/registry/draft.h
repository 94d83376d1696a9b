#pragma once
// Draft: the object that a write wants to store, from its first form to its stored bytes.
//
// A status update, a patch of the metadata and a deletion leave the spec alone. Their draft
// therefore points to the decoded spec of the stored object, and takes that spec's bytes as they
// are. An update of a custom resource takes the spec's text. Admission and validation still see a
// whole object. The result is the same as that of copying, defaulting, comparing and encoding the
// spec (test/apiserver/draft_test.cc). API loop.

#include <memory>
#include <optional>
#include <string>

#include "apiserver/registry/registry.h"

namespace apiserver {

class Draft {
  public:
    // Of a new object.
    explicit Draft(std::shared_ptr<api::Message> object) : object_(std::move(object)) {}
    // What `transform` makes of `stored`, or its error.
    static base::Result<Draft> of_update(const CachedPtr& stored, std::string_view subresource,
                                         const Registry::Transform& transform,
                                         const WriteContext& context);
    // A copy of `stored`, whose spec the caller does not change.
    static Draft of_copy(const CachedPtr& stored);

    const std::shared_ptr<api::Message>& object() const { return object_; }
    api::meta::ObjectMeta* meta() const { return api::mutable_meta(object_.get()); }
    // Null for a new object.
    const api::ObjectPtr& old() const { return old_; }
    bool borrows_spec() const;
    // The serialized message of a built-in object. Its resourceVersion must be unset.
    std::string message() const;

    // Sets value() and sections() from a built-in object that has its defaults.
    void encode(const api::ResourceInfo& resource);
    // For a custom resource, which may first have to be converted.
    void set_value(std::string value) { value_ = std::move(value); }
    // The bytes to store.
    const std::string& value() const { return value_; }
    // The message in value(). Null for a custom resource, or one that is nested too deeply.
    const api::Sections* sections() const { return sections_ ? &*sections_ : nullptr; }
    // Frees object() and old().
    void keep_only_bytes();

  private:
    std::shared_ptr<api::Message> object_;
    CachedPtr stored_;
    api::ObjectPtr old_;
    std::string value_;
    std::optional<api::Sections> sections_;
};

// The stored form of a built-in object's message.
std::string envelope_of(const api::ResourceInfo& resource, std::string_view message);

}  // namespace apiserver
