#include "client/transform.h"

namespace api {
namespace {

// Marks the pointers that share_unaliased() made.
struct UnaliasedDeleter {
    void operator()(const Message* object) const { delete object; }
};

}  // namespace

Transform editing(std::function<void(Message*)> edit) {
    return [edit = std::move(edit)](ObjectPtr object) {
        if (object.use_count() > 1 || std::get_deleter<UnaliasedDeleter>(object) == nullptr)
            object = share_unaliased(clone(*object));
        edit(const_cast<Message*>(object.get()));
        return object;
    };
}

ObjectPtr share_unaliased(std::unique_ptr<Message> object) {
    return {object.release(), UnaliasedDeleter()};
}

void drop_managed_fields(Message* object) {
    free_all(mutable_meta(object)->mutable_managedfields());
}

}  // namespace api
