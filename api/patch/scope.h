#pragma once
// PatchScope: the fields of an object that a merge patch or a strategic merge patch can change.
// Only those need to be converted to JSON and back. Pure; any thread.

#include <boost/json/value.hpp>
#include <optional>
#include <vector>

#include "api/codec/types.h"

namespace api {

class PatchScope {
  public:
    // Nullopt if the patch may affect the whole object.
    static std::optional<PatchScope> of(const boost::json::value& patch,
                                        const codec::Message& object);

    // Clears the lists of the object whose content has no effect on the result of the patch.
    void clear_replaced(codec::Message* object) const;
    // Exchanges the fields in scope between two messages of the object's type.
    void swap(codec::Message* object, codec::Message* part) const;

  private:
    const codec::FieldInfo* field_ = nullptr;  // in the enclosing message
    std::vector<const codec::FieldDescriptor*> whole_;
    std::vector<const codec::FieldDescriptor*> replaced_;  // a subset of whole_
    std::vector<PatchScope> partial_;
};

}  // namespace api
