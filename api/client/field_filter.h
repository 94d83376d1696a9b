#pragma once
// FieldFilter: removes fields from serialized objects, so that they are neither decoded nor kept.
// It always removes metadata.managedFields, which an update may leave out. If it removes more, it
// marks each object as partial, and clients reject an update with a partial object: change it with
// a patch. Immutable; any thread.

#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "base/result.h"

namespace api {

class FieldFilter {
  public:
    // `paths` consist of protobuf field names, such as "spec.containers.env", and must exist.
    // `only_if` may name a string field by its numbers: objects in which it is empty stay as they
    // are.
    FieldFilter(const google::protobuf::Descriptor* type, const std::vector<std::string>& paths,
                std::vector<int> only_if = {});

    // Both take the bytes of a message, without an envelope. InvalidArgument if they are malformed.
    base::Result<std::string> filter_object(std::string_view object) const;
    base::Result<std::string> filter_list(std::string_view list) const;
    // Filters and decodes an object. Null if it is malformed.
    ObjectPtr decode(const Message& prototype, std::string_view object) const;
    // A filtered copy of an object of the filter's type.
    ObjectPtr filter_decoded(const Message& object) const;

  private:
    // What happens to one field.
    struct Rule {
        int number = 0;
        bool remove = false;
        std::vector<Rule> fields;  // of a message that stays
        std::string suffix;        // serialized fields that are added to it
        std::vector<int> only_if;
    };
    Rule* rule_for(const google::protobuf::Descriptor* type, std::string_view path);
    static bool copy_fields(const Rule& rule, std::string_view in, std::string* out);
    static base::Result<std::string> filter(const Rule& rule, std::string_view in);

    Rule object_;
    Rule list_;
};

// InvalidArgument if a FieldFilter has marked `object` as partial.
base::Status check_complete(const Message& object);

}  // namespace api
