#include <fmt/format.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <string>
#include <utility>
#include <vector>

#include "api/codec/yaml_file.h"
#include "base/file.h"
#include "hosts/system/aliases.h"
#include "hosts/system/errors.h"
#include "hosts/upstream_flags/table.h"
#include "tools/coxswain/etcd_program.h"

namespace tools {
namespace {

namespace upstream = hosts::upstream_flags;

// The keys of client-transport-security and peer-transport-security.
constexpr std::string_view kTlsKeys[] = {
    "allowed-cn",      "allowed-hostname", "auto-tls",
    "cert-file",       "client-cert-auth", "client-cert-file",
    "client-key-file", "key-file",         "skip-client-san-verification",
    "trusted-ca-file"};

// Keys of etcd 3.4 to 3.7, or of its sample file, for which there is no flag in flags.tsv.
constexpr std::string_view kKeysWithoutEffect[] = {
    "client-transport-security.skip-client-san-verification",
    "debug",
    "discovery-fallback",
    "discovery-proxy",
    "discovery-srv-name",
    "distributed-tracing-address",
    "distributed-tracing-instance-id",
    "distributed-tracing-sampling-rate",
    "distributed-tracing-service-name",
    "experimental-backend-bbolt-freelist-type",
    "experimental-bootstrap-defrag-threshold-megabytes",
    "experimental-compact-hash-check-enabled",
    "experimental-compact-hash-check-time",
    "experimental-compaction-batch-limit",
    "experimental-compaction-sleep-interval",
    "experimental-corrupt-check-time",
    "experimental-distributed-tracing-address",
    "experimental-distributed-tracing-instance-id",
    "experimental-distributed-tracing-sampling-rate",
    "experimental-distributed-tracing-service-name",
    "experimental-downgrade-check-time",
    "experimental-enable-distributed-tracing",
    "experimental-enable-lease-checkpoint",
    "experimental-enable-lease-checkpoint-persist",
    "experimental-enable-v2v3",
    "experimental-max-learners",
    "experimental-memory-mlock",
    "experimental-peer-skip-client-san-verification",
    "experimental-snapshot-catch-up-entries",
    "experimental-snapshot-catchup-entries",
    "experimental-stop-grpc-service-on-defrag",
    "experimental-txn-mode-write-with-shared-buffer",
    "experimental-warning-apply-duration",
    "experimental-warning-unary-request-duration",
    "grpc-additional-server-options",
    "log-output",
    "log-package-levels",
    "next-cluster-version-compatible",
    "proxy-dial-timeout",
    "proxy-failure-wait",
    "proxy-read-timeout",
    "proxy-refresh-interval",
    "proxy-write-timeout",
    "socket-options"};

base::Error unknown_key(const std::string& key) {
    return base::invalid_argument(fmt::format("unknown key {:?}; correct or remove it", key));
}

// Removes the flag from the arguments, and returns its last value, or else its variable's.
base::Result<std::string> take_config_file(upstream::Invocation* invocation) {
    std::string path;
    std::vector<std::string> others;
    const std::vector<std::string>& words = invocation->arguments;
    for (std::size_t i = 0; i < words.size(); ++i) {
        const std::string flag = words[i].substr(0, words[i].find('='));
        if (flag != "--config-file" && flag != "-config-file")
            others.push_back(words[i]);
        else if (flag != words[i])
            path = words[i].substr(flag.size() + 1);
        else if (++i < words.size())
            path = words[i];
        else
            return base::invalid_argument("--config-file: a value is required");
    }
    invocation->arguments = std::move(others);
    const char* variable = invocation->getenv("ETCD_CONFIG_FILE");
    return path.empty() && variable != nullptr ? variable : path;
}

base::Result<std::string> scalar_text(const json::value& value) {
    if (value.is_structured())
        return base::invalid_argument("expected a value or a list of values");
    if (value.is_null()) return std::string();
    return value.is_string() ? std::string(value.get_string()) : json::serialize(value);
}

base::Result<std::string> flag_text(const std::string& flag, const json::value& value) {
    // Go reads a duration from a number of nanoseconds. No other one has an effect here.
    if (flag.ends_with("watch-progress-notify-interval") && value.is_int64())
        return value == 0 ? "" : fmt::format("{}ms", value.get_int64() / 1'000'000);
    if (!value.is_array()) return scalar_text(value);
    std::string out;
    for (const json::value& item : value.get_array()) {
        TRY(const std::string text, scalar_text(item));
        out += (out.empty() ? "" : ",") + text;
    }
    return out;
}

// The flag for a key in a section of TLS settings.
std::string tls_flag(bool is_peer, const std::string& key) {
    if (key.starts_with("allowed-")) return (is_peer ? "peer-cert-" : "client-cert-") + key;
    return is_peer ? "peer-" + key : key;
}

struct EtcdFileReader {
    std::vector<std::string> arguments;
    std::vector<std::string> keys_without_effect;

    base::Status read(const json::value& settings) {
        if (settings.is_null()) return {};
        if (!settings.is_object()) return base::invalid_argument("expected keys with values");
        for (const auto& [name, value] : settings.get_object()) {
            const std::string key(name);
            const bool is_peer = key == "peer-transport-security";
            if (is_peer || key == "client-transport-security")
                TRY_VOID(add_section(key, is_peer, value));
            else
                TRY_VOID(add(key, key, value));
        }
        return {};
    }

    base::Status add_section(const std::string& section, bool is_peer, const json::value& keys) {
        if (keys.is_null()) return {};
        if (!keys.is_object())
            return base::invalid_argument(section + ": expected keys with values");
        for (const auto& [name, value] : keys.get_object()) {
            const std::string key(name), path = fmt::format("{}.{}", section, key);
            if (std::ranges::count(kTlsKeys, key) == 0) return unknown_key(path);
            // To ignore it would let in more clients than the file allows.
            if (is_peer || key != "allowed-cn")
                TRY_VOID(add(path, tls_flag(is_peer, key), value));
            else if (!flag_text(key, value).value_or("?").empty())
                return base::invalid_argument(path + " is not supported; use users and roles");
        }
        return {};
    }

    base::Status add(const std::string& key, const std::string& flag, const json::value& value) {
        if (std::ranges::count(kKeysWithoutEffect, key) > 0) {
            keys_without_effect.push_back(key);
            return {};
        }
        if (key == "discovery-config")
            return value.is_null() ? base::Status()
                                   : base::invalid_argument(key + ": Discovery is not supported");
        const upstream::FlagInfo* info = upstream::find_flag(upstream::Component::kEtcd, flag);
        if (info == nullptr || flag == "help" || flag == "version" || flag == "config-file")
            return unknown_key(key);
        TRY(const std::string text, in_context(flag_text(flag, value), key));
        if (!text.empty() || info->type == upstream::ValueType::kBool)
            arguments.push_back(fmt::format("--{}={}", flag, text));
        return {};
    }
};

}  // namespace

base::Result<upstream::ProgramArguments> translate_etcd(upstream::Invocation invocation) {
    TRY(const std::string path, take_config_file(&invocation));
    auto given = translate_program(invocation);
    if (path.empty() || (given && (given->wants_help || given->wants_version))) return given;
    const std::string origin = "--config-file " + path;
    EtcdFileReader reader;
    TRY(const std::string text, in_context(base::read_file(path), origin));
    TRY(const api::YamlDocument file, api::read_yaml_file(text, origin));
    TRY_VOID(in_context(reader.read(file.root), origin));
    invocation.arguments = std::move(reader.arguments);
    invocation.getenv = [](const char*) -> const char* { return nullptr; };
    auto out = translate_program(invocation);
    if (!out) return out.error().with_context(origin);
    out->notes.push_back(origin + " replaces all other flags and ETCD_ variables");
    for (const std::string& key : reader.keys_without_effect)
        out->notes.push_back(fmt::format("{}: {} has no effect", origin, key));
    return out;
}

}  // namespace tools
