#include <map>
#include <set>
#include <vector>

#include "api/kinds/core/each_container.h"
#include "api/kinds/core/warnings.h"

namespace kinds {

namespace core = api::core;

namespace {

template <class Container>
void warn_of_hidden(const Container& c, const Place& at, Notes* notes) {
    std::set<std::string_view> seen;
    for (int i = 0; i < c.env_size(); ++i) {
        const auto& variable = c.env(i);
        if (seen.insert(variable.name()).second) continue;
        // One that builds on the earlier one hides nothing.
        const std::string earlier = "$(" + variable.name() + ")";
        if (variable.has_valuefrom() || variable.value() == earlier ||
            variable.value().find(earlier) == std::string::npos)
            notes->add((at / "env")[i],
                       "hides previous definition of \"{}\", which may be dropped when using apply",
                       variable.name());
    }
}

// Ports of all containers, which share one address.
class Ports {
  public:
    explicit Ports(Notes* notes) : notes_(notes) {}

    void take(const core::ContainerPort& port, const Place& at) {
        if (!port.hostip().empty() && port.hostport() == 0)
            notes_->add(at,
                        "hostIP set without hostPort: {{Name:{} HostPort:0 ContainerPort:{} "
                        "Protocol:{} HostIP:{}}}",
                        port.name(), port.containerport(), port.protocol(), port.hostip());
        if (notes_->is_full()) return;
        auto& others = by_number_[{port.containerport(), port.protocol()}];
        for (const auto& other : others)
            if (const char* what = conflict(port, *other.port))
                notes_->add(at, "{} port definition with {}", what, other.path);
        if (others.size() < kMostCompared) others.push_back({&port, at.path()});
    }

    void take_name(const core::ContainerPort& port, const Place& at) {
        if (port.name().empty()) return;
        const auto [first, is_new] = by_name_.emplace(port.name(), at.path());
        if (!is_new)
            notes_->add(at,
                        "duplicate port name \"{0}\" with {1}, services and probes that select "
                        "ports by name will use {1}",
                        port.name(), first->second);
    }

  private:
    static constexpr std::size_t kMostCompared = 100;

    struct Port {
        const core::ContainerPort* port;
        std::string path;
    };

    static const char* conflict(const core::ContainerPort& a, const core::ContainerPort& b) {
        if (a.hostip() == b.hostip() && a.hostport() == b.hostport()) return "duplicate";
        if (a.hostport() == 0 || b.hostport() == 0) return "overlapping";
        const bool one_is_everywhere = a.hostip().empty() != b.hostip().empty();
        return a.hostport() == b.hostport() && one_is_everywhere ? "dangerously ambiguous"
                                                                 : nullptr;
    }

    Notes* notes_;
    std::map<std::pair<std::int32_t, std::string>, std::vector<Port>> by_number_;
    std::map<std::string, std::string> by_name_;
};

}  // namespace

void warn_of_containers(const core::PodSpec& pod, const Place& spec, Notes* notes) {
    for_containers(pod, spec, [notes](const auto& c, const Place& at) {
        warn_of_fractions(c.resources().limits(), at / "resources" / "limits", notes);
        warn_of_fractions(c.resources().requests(), at / "resources" / "requests", notes);
        warn_of_hidden(c, at, notes);
    });
    Ports ports(notes);
    const auto each_port = [&](auto take) {
        for_containers(pod, spec, [&](const auto& c, const Place& at) {
            for (int i = 0; i < c.ports_size(); ++i)
                take(c.ports(i), (at / "ports")[i]);
        });
    };
    each_port([&](const auto& port, const Place& at) { ports.take(port, at); });
    each_port([&](const auto& port, const Place& at) { ports.take_name(port, at); });
}

}  // namespace kinds
