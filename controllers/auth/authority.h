#pragma once
// Authority: the certificates, in PEM, by which pods know the API server. They may be replaced
// while the controllers run. Used on their loop.

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace controllers {

class Authority {
  public:
    explicit Authority(std::string pem) : pem_(std::move(pem)) {}

    const std::string& pem() const { return pem_; }
    // Tells all listeners when it is another one.
    void set(std::string pem) {
        if (pem == pem_) return;
        pem_ = std::move(pem);
        for (const auto& weak : std::vector(listeners_))
            if (const auto listener = weak.lock()) (*listener)();
    }

    using Listener = std::shared_ptr<const std::function<void()>>;
    // `changed` is called as long as the answer is held.
    [[nodiscard]] Listener listen(std::function<void()> changed) {
        std::erase_if(listeners_, [](const auto& weak) { return weak.expired(); });
        auto out = std::make_shared<const std::function<void()>>(std::move(changed));
        listeners_.push_back(out);
        return out;
    }

  private:
    std::string pem_;
    std::vector<std::weak_ptr<const std::function<void()>>> listeners_;
};

}  // namespace controllers
