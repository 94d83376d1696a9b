#pragma once
// MergeType: how server-side apply merges objects of a Schema. Immutable; any thread. Behaviour:
// kube-openapi's pkg/schemaconv.

#include <deque>

#include "api/schema/apply/type.h"
#include "api/schema/structural/schema.h"

namespace api::structural {

class MergeType {
  public:
    // `schema` is not needed any more afterwards.
    explicit MergeType(const Schema& schema);
    MergeType(const MergeType&) = delete;
    MergeType& operator=(const MergeType&) = delete;

    // Of the whole object; its metadata is merged as that of built-in kinds is.
    const apply::Type& root() const { return *root_; }

  private:
    // `preserve`: something around it keeps what it does not know.
    const apply::Type* add(const Node* node, bool preserve);
    void add_map(const Node& node, bool preserve, apply::Type* out);
    void add_list(const Node& node, bool preserve, apply::Type* out);

    std::deque<apply::Type> all_;
    const apply::Type* root_ = nullptr;
};

}  // namespace api::structural
