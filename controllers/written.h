#pragma once
// Written: what the API answered to a controller's own writes, as long as the cache shows something
// older. Who counts must not begin from a state that it has left behind. Used on the controller's
// loop.

#include <map>
#include <string>

#include "api/util.h"

namespace controllers {

class Written {
  public:
    void note(api::ObjectPtr object) {
        std::string key = api::key_of(*object);
        last_[std::move(key)] = std::move(object);
    }
    void forget(const std::string& key) { last_.erase(key); }
    // The newer one of `cached`, which may be null, and what was written.
    api::ObjectPtr newest(const api::ObjectPtr& cached) {
        if (cached == nullptr) return nullptr;
        const auto it = last_.find(api::key_of(*cached));
        if (it == last_.end()) return cached;
        const bool same = api::meta_of(*cached).uid() == api::meta_of(*it->second).uid();
        if (same && api::version_of(*cached) < api::version_of(*it->second)) return it->second;
        last_.erase(it);
        return cached;
    }

  private:
    std::map<std::string, api::ObjectPtr> last_;
};

}  // namespace controllers
