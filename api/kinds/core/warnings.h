#pragma once
// The parts of a pod's warnings (pod_warnings.h). `spec` is the pod's place. Pure.

#include <fmt/format.h>

#include <string>
#include <utility>

#include "api/quantity.h"
#include "api/v1.h"
#include "api/kinds/kind_rules.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
}

namespace kinds {

// Takes so many warnings and no more: nobody reads a thousand of them.
class Notes {
  public:
    // `out` outlives it.
    explicit Notes(Warnings* out) : out_(out) {}
    bool is_full() const { return out_->size() >= kMost; }
    void add(std::string text) {
        if (!is_full()) out_->push_back(std::move(text));
    }
    template <class... Args>
    void add(const Place& at, fmt::format_string<Args...> text, Args&&... args) {
        add(at.path() + ": " + fmt::format(text, std::forward<Args>(args)...));
    }
    Warnings* all() { return out_; }

  private:
    static constexpr std::size_t kMost = 200;
    Warnings* out_;
};

// Memory and disks have whole bytes. `at`: the amounts, by their resources.
template <class Amounts>
void warn_of_fractions(const Amounts& amounts, const Place& at, Notes* notes) {
    for (const char* name : {"memory", "ephemeral-storage", "storage"}) {
        const auto found = amounts.find(name);
        if (found == amounts.end()) continue;
        const auto amount = api::Quantity::from(found->second);
        if (api::Quantity::of(amount.value()) != amount)
            notes->add(at.key(name), "fractional byte value \"{}\" is invalid, must be an integer",
                       found->second.string());
    }
}

// What to say of labels that nodes had once; "" for all others.
std::string_view old_label(std::string_view key);

void warn_of_placement(const api::core::PodSpec& pod, const Place& spec, Notes* notes);
// Selectors that select nothing.
void warn_of_affinity(const api::core::PodSpec& pod, const Place& spec, Notes* notes);
void warn_of_volumes(const api::core::PodSpec& pod, const Place& spec, Notes* notes);
void warn_of_containers(const api::core::PodSpec& pod, const Place& spec, Notes* notes);

}  // namespace kinds
