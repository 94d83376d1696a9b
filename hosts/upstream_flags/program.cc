#include "hosts/upstream_flags/program.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>

#include "hosts/upstream_flags/syntax.h"

namespace hosts::upstream_flags {
namespace {

// Launchers set these unconditionally, and no value of them hides data or grants access. So a value
// that Coxswain cannot follow gets a warning, where coxctl migrate would stop.
constexpr std::string_view kAdvisoryFlags[] = {"enable-hostpath-provisioner",
                                               "enable-priority-and-fairness",
                                               "feature-gates",
                                               "runtime-config",
                                               "storage-backend",
                                               "storage-media-type"};

// Gives long flags two dashes, and attaches a separate value to its boolean flag.
std::vector<std::string> normalized(const Invocation& invocation) {
    std::vector<std::string> out;
    const FlagInfo* open = nullptr;  // the previous word, if it is a flag without a value
    for (std::string word : invocation.arguments) {
        const bool is_value = open != nullptr && open->type != ValueType::kBool;
        if (open != nullptr && !is_value && (word == "true" || word == "false")) {
            out.back() += "=" + word;
        } else if (is_value) {
            out.push_back(word);
        } else if (!word.empty()) {
            if (word == "-h") word = "--help";
            if (word.starts_with('-') && flag_name(word).empty()) word.insert(0, "-");
            out.push_back(word);
        }
        const bool may_continue =
            word.find('=') == word.npos && !is_value && (word.starts_with("--") || word == "-v");
        open = may_continue ? find_flag(invocation.component, flag_name(word)) : nullptr;
    }
    return out;
}

base::Status add_etcd_variables(const Invocation& invocation, Values* flags) {
    for (const auto& entry : flags_of(Component::kEtcd)) {
        const std::string flag(entry.first);
        std::string variable = "ETCD_" + boost::to_upper_copy(flag);
        std::ranges::replace(variable, '-', '_');
        const char* value = invocation.getenv(variable.c_str());
        // Build scripts often export ETCD_VERSION.
        if (value == nullptr || *value == 0 || flag == "version") continue;
        if (!flags->try_emplace(flag, 1, value).second)
            return base::invalid_argument(
                fmt::format("both {} and --{} are set; remove one", variable, flag));
    }
    return {};
}

// Upstream's defaults, where launchers rely on them.
Values program_defaults(Component component, const Values& flags) {
    switch (component) {
        case Component::kApiServer:
            // A generated certificate is valid only for loopback.
            return flags.contains("tls-cert-file") ? Values()
                                                   : Values{{"bind-address", {"127.0.0.1"}}};
        case Component::kControllerManager:
            return {{"bind-address", {"0.0.0.0"}}, {"controllers", {"*"}}};
        case Component::kScheduler:
            return {{"bind-address", {"0.0.0.0"}}};
        case Component::kEtcd:
            return {{"client-cert-auth", {"false"}},
                    {"election-timeout", {"1000"}},
                    {"listen-client-urls", {"http://localhost:2379"}},
                    {"listen-peer-urls", {"http://localhost:2380"}}};
    }
    return {};
}

base::Status add_argument(const Invocation& invocation, const std::string& flag,
                          const std::string& value, api::Release release, ProgramArguments* out) {
    const FlagInfo& info = *find_flag(invocation.component, flag);
    auto one = translate(invocation.component, flag, value, release);
    // A command that runs the component alone has flags that `coxswain server` lacks.
    const bool is_separate = info.support == Support::kSeparate && !info.argument.empty();
    const std::string own = is_separate ? std::string(info.argument) : flag;
    const bool is_translated =
        one ? invocation.is_defined(one->key) : info.support != Support::kFixed;
    if (!is_translated && (!value.empty() || !one) && invocation.is_defined(own))
        one = Translation{.key = own, .value = value};
    if (!one && std::ranges::count(kAdvisoryFlags, flag) == 0) return one.error();
    if (!one)
        out->warnings.push_back("ignoring " + one.error().message);
    else if (one->key.empty() && info.support != Support::kFixed)
        out->notes.push_back(fmt::format("--{} has no effect. {}", flag, one->note));
    else if (!one->key.empty() && one->value.empty())
        out->arguments.insert(out->arguments.end(), {"--" + one->key, ""});
    else if (!one->key.empty())
        out->arguments.push_back("--" + one->key + "=" + one->value);
    return {};
}

}  // namespace

base::Result<ProgramArguments> translate_program(const Invocation& invocation) {
    const Component component = invocation.component;
    const std::vector<std::string> words = normalized(invocation);
    ProgramArguments out;
    Values flags;
    for (std::size_t i = 0; i < words.size(); ++i) {
        const std::string flag = flag_name(words[i]);
        if (const FlagInfo* info = find_flag(component, flag)) {
            TRY(std::string value, take_value(words, info->type, &i));
            add_value(info->type, std::move(value), &flags[flag]);
        } else {
            out.arguments.push_back(words[i]);
        }
    }
    out.wants_help = flags.contains("help");
    out.wants_version = flags.contains("version");
    if (out.wants_help || out.wants_version) return out;
    if (component == Component::kEtcd) TRY_VOID(add_etcd_variables(invocation, &flags));
    flags.merge(program_defaults(component, flags));
    // An unsupported gate must not take the others with it.
    if (const auto gates = flags.extract("feature-gates"))
        for (const auto item : split_fields(gates.mapped().back(), ','))
            flags[gates.key()].emplace_back(item);
    if (component == Component::kApiServer)
        out.arguments.push_back("--listen-api=" + take_listen_address(&flags));
    const char* variable = invocation.getenv("COXSWAIN_EMULATED_VERSION");
    const api::Release release = release_in(
        flags,
        api::parse_release(variable != nullptr ? variable : "").value_or(api::kDefaultRelease));
    for (const auto& [flag, values] : flags)
        for (const std::string& value : values)
            TRY_VOID(add_argument(invocation, flag, value, release, &out));
    return out;
}

std::string describe_flags(Component component) {
    std::string out;
    for (const auto& [flag, info] : flags_of(component)) {
        if (info.support == Support::kRejected) continue;
        const bool is_limited =
            info.support == Support::kChecked || info.support == Support::kFixed;
        out += fmt::format("  --{:<50} {}\n", flag,
                           info.support == Support::kIgnored ? "No effect."
                           : is_limited                      ? info.note
                                                             : "Supported.");
    }
    return out;
}

Values upstream_defaults(Component component) {
    if (component == Component::kControllerManager) return {{"controllers", {"*"}}};
    if (component != Component::kApiServer) return {};
    return {{"allow-privileged", {"false"}},
            {"authorization-mode", {"AlwaysAllow"}},
            {"enable-bootstrap-token-auth", {"false"}},
            {"kubelet-preferred-address-types",
             {"Hostname,InternalDNS,InternalIP,ExternalDNS,ExternalIP"}},
            {"service-cluster-ip-range", {"10.0.0.0/24"}}};
}

}  // namespace hosts::upstream_flags
