#pragma once
// StaticManifests: the webhook configurations, policies and bindings in the staticManifestsDir of
// the admission plugins. They are not stored, and the API can neither show nor change them.

#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/object.h"
#include "apiserver/config/config_file.h"
#include "base/guarded.h"

namespace apiserver {

class StaticManifests {
  public:
    // Defaulted and valid. Those of one kind are in the order of their names.
    using Objects = std::shared_ptr<const std::vector<api::ObjectPtr>>;

    // Loads a plugin's directory, and reloads it on `loop`, which also calls and destroys this.
    // Errors name the file and the field. A failed reload keeps the plugin's previous objects.
    base::Status follow(base::Loop& loop, const std::string& plugin, const std::string& directory);
    // Of all plugins. The pointer changes with each reload. Any thread.
    Objects objects() { return *objects_.lock(); }

  private:
    std::map<std::string, std::vector<api::ObjectPtr>> by_plugin_;
    base::Guarded<Objects> objects_;
    std::list<ReloadedFile> directories_;
};

// Those of one kind. `objects` may be null.
template <class T>
std::vector<api::Ptr<T>> manifests_of_kind(const StaticManifests::Objects& objects) {
    std::vector<api::Ptr<T>> out;
    if (!objects) return out;
    for (const auto& object : *objects)
        if (object->GetDescriptor() == T::descriptor()) out.push_back(api::as<T>(object));
    return out;
}

}  // namespace apiserver
