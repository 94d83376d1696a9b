#include "controllers/own_writes.h"

#include "base/clock.h"
#include "controllers/written.h"

namespace controllers {

OwnWrites::OwnWrites(api::Informer& informer) : informer_(informer) {
    informer_.on_change([this](const auto& before, const auto& now) {
        const std::string key = api::key_of(now != nullptr ? *now : *before);
        for (auto of_owner = unseen_.begin(); of_owner != unseen_.end();) {
            auto& writes = of_owner->second;
            const auto write = writes.find(key);
            if (write != writes.end() &&
                (now == nullptr || api::version_of(*now) >= write->second.version))
                writes.erase(write);
            of_owner = writes.empty() ? unseen_.erase(of_owner) : std::next(of_owner);
        }
    });
}

void OwnWrites::note(const std::string& owner, const api::Message& written) {
    const std::string key = api::key_of(written);
    const std::int64_t version = api::version_of(written);
    // The informer may have been faster than the answer.
    const auto cached = informer_.get(key);
    if (cached != nullptr && api::version_of(*cached) >= version) return;
    unseen_[owner][key] = {version, base::steady_now()};
}

bool OwnWrites::are_unseen(const std::string& owner) {
    const auto writes = unseen_.find(owner);
    if (writes == unseen_.end()) return false;
    const auto now = base::steady_now();
    std::erase_if(writes->second, [&](const auto& w) { return now - w.second.at > kPatience; });
    if (!writes->second.empty()) return true;
    unseen_.erase(writes);
    return false;
}

}  // namespace controllers
