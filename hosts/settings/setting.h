#pragma once
// The declaration of one setting, bound to the field that holds its value. That field gives it its
// type and its default. Flags, files, --help, the reference and the hazards of a rollout all follow
// from these declarations. Pure.

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace tools {

using Texts = std::vector<std::string>;

// Reads and shows one field, which must outlive it.
struct Binding {
    enum class Shape : std::uint8_t {
        kOne,
        kSwitch,    // needs no value on a command line, and has a --no- form
        kList,      // items are also separated by commas
        kRepeated,  // items may contain commas
    };

    const void* field = nullptr;
    std::string type = "TEXT";  // for --help
    Shape shape = Shape::kOne;
    Texts choices{};  // if not empty, the only valid items
    // Gets one item unless is_list(). The error does not name the setting.
    std::function<base::Status(const Texts&)> read{};
    // The field's value, in a form that `read` accepts.
    std::function<Texts()> show{};

    bool is_list() const { return shape == Shape::kList || shape == Shape::kRepeated; }
    bool is_path() const { return type == "PATH"; }
};

// A set of the commands of `coxswain`.
using Commands = unsigned;
namespace subcommand {
inline constexpr Commands kServer = 1, kStore = 2, kApiServer = 4, kControllers = 8,
                          kScheduler = 16, kHollowNodes = 32;
// In addition to kStore or kApiServer, when the program runs under upstream's name.
inline constexpr Commands kAsEtcd = 64, kAsKubeApiserver = 128;
// Those that run a component.
inline constexpr Commands kWithStore = kServer | kStore, kWithApi = kServer | kApiServer,
                          kWithControllers = kServer | kControllers,
                          kWithElection = kWithControllers | kScheduler, kAll = ~0U;
}  // namespace subcommand

// Where the value of a control-plane node belongs.
enum class Scope : std::uint8_t {
    kCluster,  // only in the specification
    kShared,   // in the specification; doctor reports an override
    kLocal,    // nodes may differ
    kHost,     // a node's identity or address, which the specification cannot hold
};

// What a setting's file contains, where operations need to know.
enum class Content : std::uint8_t {
    kOther,
    kCertificate,   // doctor watches its expiry
    kPolicy,        // doctor compares it between the nodes
    kPublicPolicy,  // that too, and `coxctl config diff` may print it
};

struct SettingTraits {
    Commands commands = 0;  // 0: those of its group
    Scope scope = Scope::kShared;
    Content content = Content::kOther;
    bool is_secret = false;
    bool needs_item = false;  // of a list
    Texts excludes{};         // the settings that cannot be given with it
    // What removing a value does to a running cluster, and the safe way. It implies kCluster.
    std::string_view harm{};
    std::string_view implied{};  // for `harm`: what is in effect while the value is empty
    bool only_first_harms = false;
};

struct SettingDeclaration {
    std::string name;
    Binding value;
    std::string help;  // empty: it is hidden
    SettingTraits traits{};
    std::string_view group{};  // its heading in --help and in the reference
};

// The declarations of all commands, by heading.
struct SettingGroups {
    struct Group {
        std::string_view heading;
        Commands commands;
        std::vector<SettingDeclaration> settings{};
    };
    std::vector<Group> all;

    // Adds a heading, and returns its settings. They are valid until the next call.
    std::vector<SettingDeclaration>& add(std::string_view heading, Commands commands) {
        return all.emplace_back(Group{heading, commands}).settings;
    }
};

class SettingTable {
  public:
    // Only the settings of `commands`. Their names are distinct.
    SettingTable(SettingGroups groups, Commands commands);

    const std::vector<SettingDeclaration>& all() const { return settings_; }
    // Null if there is none.
    const SettingDeclaration* find(std::string_view name) const;

  private:
    std::vector<SettingDeclaration> settings_;
};

// `text` as people may see it: CLASSIFIED for a secret, or for a URL with credentials. `setting`
// is null for an unknown key.
std::string shown_value(const SettingDeclaration* setting, const std::string& text);

// The types of settings. Bounds include both ends.
namespace binding {

Binding text(std::string& field, std::string type = "TEXT");
Binding path(std::string& field);
Binding one_of(std::string& field, Texts choices);
Binding toggle(bool& field);
Binding fraction(double& field, double min, double max);
// Empty items are left out.
Binding list(Texts& field, Texts choices = {});
Binding repeated(Texts& field, std::string type = "TEXT");
// `value`, but each item must also pass `check`.
Binding checked(Binding value, std::function<base::Status(const std::string&)> check);

// What the templates below share. `get` and `set` use the unit of `min` and `max`.
struct Integer {
    const void* field;
    std::int64_t min;
    std::int64_t max;
    std::function<std::int64_t()> get;
    std::function<void(std::int64_t)> set;
};
Binding number(const Integer& integer);
Binding size(const Integer& bytes);
Binding duration(const Integer& milliseconds);

template <std::integral T>
inline constexpr auto kMost = static_cast<std::int64_t>(std::min<std::uint64_t>(
    std::numeric_limits<T>::max(), std::numeric_limits<std::int64_t>::max()));

template <std::integral T>
Integer integer(T& field, std::int64_t min, std::int64_t max) {
    return {&field, min, max, [&field] { return static_cast<std::int64_t>(field); },
            [&field](std::int64_t value) { field = static_cast<T>(value); }};
}

// Decimal, or hexadecimal after 0x, or octal after 0.
template <std::integral T>
Binding number(T& field, std::int64_t min = std::numeric_limits<T>::min(),
               std::int64_t max = kMost<T>) {
    return number(integer(field, min, max));
}

// A number of bytes, or a quantity such as 4Gi.
template <std::integral T>
Binding size(T& field, std::int64_t min, std::int64_t max = kMost<T>) {
    return size(integer(field, min, max));
}

// Such as 1h30m.
template <class Duration>
Binding duration(Duration& field, std::chrono::milliseconds min = {}) {
    using std::chrono::milliseconds;
    return duration(Integer{
        &field, min.count(), kMost<std::int64_t>, [&field] { return milliseconds(field).count(); },
        [&field](std::int64_t ms) { field = duration_cast<Duration>(milliseconds(ms)); }});
}

}  // namespace binding

}  // namespace tools
