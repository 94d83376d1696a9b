#pragma once
// Managers: who owns which fields of an object, as metadata.managedFields says it. Each entry is
// one manager's by its name, operation, subresource and, for updates, version. Behaviour:
// apimachinery's managedfields. Values; pure.

#include <string>
#include <string_view>
#include <vector>

#include "api/proto/meta_v1.pb.h"
#include "api/v1.h"
#include "api/schema/apply/merge.h"

namespace api::apply {

// On whose behalf, and when, an object is written.
struct Author {
    std::string manager;  // "kubectl-client-side-apply"; not empty
    std::string api_version;
    std::string subresource;  // "" for the object itself
    meta::Time time;
};

// How two states of one object differ, in each version that managers know it in.
class Changes {
  public:
    virtual ~Changes() = default;
    // Null when there is no such version (any more). Owned by the callee.
    virtual const Difference* in(const std::string& api_version) = 0;
};

class Managers {
  public:
    using Entries = google::protobuf::RepeatedPtrField<meta::ManagedFieldsEntry>;
    struct Entry {
        meta::ManagedFieldsEntry head;  // without its fields
        FieldSet fields;

        bool is_applied() const { return head.operation() == "Apply"; }
    };

    static constexpr int kMaxUpdaters = 10;

    // InvalidArgument for entries that are none.
    static base::Result<Managers> parse(const Entries& entries);
    // Appliers first, then by age.
    void write(Entries* out) const;

    // A write that is no apply takes over what it adds and changes, and nobody owns what is gone.
    // Of more than ten updaters the oldest are put together as "ancient-changes".
    void update(Changes& changes, const Author& by);

    std::vector<Entry>& entries() { return entries_; }
    const std::vector<Entry>& entries() const { return entries_; }
    // Null when there is none. `operation`: "Apply" or "Update".
    Entry* find(const Author& author, std::string_view operation);
    // The same, added where there is none.
    Entry& of(const Author& author, std::string_view operation);
    // Takes away entries that own nothing.
    void drop_empty();

  private:
    void cap_updaters();

    std::vector<Entry> entries_;
};

// Into the order in which they are shown.
void sort(Managers::Entries* entries);

// `[{}]`: how clients ask for managedFields to be emptied.
bool is_reset(const Managers::Entries& entries);

}  // namespace api::apply
