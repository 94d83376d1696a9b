#include "api/release.h"

#include <fmt/format.h>

#include <algorithm>
#include <bitset>
#include <charconv>
#include <span>

#include "api/scheme.h"
#include "base/check.h"

namespace api {
namespace {

// kLaterResources and kLaterAdmissionPlugins: those that kOldestRelease lacks.
#include "api/later.inc"

constexpr struct {
    std::string_view kind;
    StorageVersion version;
    ReleaseRange releases;
} kBetaStorage[] = {
#include "api/beta_storage.inc"
};

Release g_chosen_release = kDefaultRelease;
std::bitset<std::size(kFeatureGates)> g_switched_gates;

bool has_appeared(std::span<const ReleaseFact> later, std::string_view name) {
    const auto it = std::ranges::find(later, name, &ReleaseFact::name);
    return it == later.end() || it->releases.contains(emulated_release());
}

}  // namespace

std::string Release::text() const {
    return fmt::format("1.{}", minor);
}

std::string Release::first_version() const {
    return fmt::format("v1.{}.0", minor);
}

base::Result<Release> parse_release(std::string_view text) {
    if (text.empty()) return kDefaultRelease;
    std::string_view number = text;
    for (const std::string_view prefix : {"kube=", "v"})
        if (number.starts_with(prefix)) number.remove_prefix(prefix.size());
    for (Release release = kOldestRelease; release <= kNewestRelease; ++release.minor)
        if (number == release.text() || number == release.text() + ".0") return release;
    return base::invalid_argument(
        fmt::format("expected a minor version of Kubernetes from {} to {}, not {:?}",
                    kOldestRelease.text(), kNewestRelease.text(), text));
}

std::optional<Release> release_of_version(std::string_view version) {
    Release out;
    if (version.starts_with("v1."))
        std::from_chars(version.data() + 3, version.data() + version.size(), out.minor);
    return out.minor > 0 ? std::optional(out) : std::nullopt;
}

void emulate(Release release, const GateSettings& gates) {
    g_chosen_release = release;
    CHECK(emulated_release() == release, "the emulated release was used before it was set");
    for (const ReleaseFact& gate : kFeatureGates)
        if (const auto it = gates.find(gate.name); it != gates.end())
            g_switched_gates[&gate - kFeatureGates] = it->second != gate.releases.contains(release);
}

Release emulated_release() {
    static const Release kFixed = g_chosen_release;
    return kFixed;
}

bool is_enabled(FeatureGate gate) {
    return gate.fact->releases.contains(emulated_release()) != is_switched(gate);
}

bool is_switched(FeatureGate gate) {
    return g_switched_gates[gate.fact - kFeatureGates];
}

bool is_served(const ResourceInfo& resource, std::string_view subresource) {
    if (emulated_release() == kNewestRelease || !resource.has_own_message()) return true;
    fmt::memory_buffer name;
    fmt::format_to(fmt::appender(name), "{}/{}/{}/{}", resource.group, resource.version,
                   resource.plural, subresource);
    return has_appeared(kLaterResources, {name.data(), name.size()});
}

StorageVersion storage_version_of(const ResourceInfo& resource) {
    for (const auto& row : kBetaStorage)
        if (row.kind == resource.kind && resource.has_own_message() &&
            row.releases.contains(emulated_release()))
            return row.version;
    return {.api_version = resource.storage_version, .hash = resource.storage_version_hash};
}

bool has_admission_plugin(std::string_view name) {
    return has_appeared(kLaterAdmissionPlugins, name);
}

const std::vector<std::reference_wrapper<const ResourceInfo>>& served_resources() {
    static const auto* served = [] {
        auto* out = new std::vector<std::reference_wrapper<const ResourceInfo>>;
        for (const ResourceInfo& resource : all_resources())
            if (is_served(resource)) out->emplace_back(resource);
        return out;
    }();
    return *served;
}

}  // namespace api
