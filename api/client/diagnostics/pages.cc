#include "api/client/diagnostics/pages.h"

#include <boost/predef/architecture/arm.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/algorithm/string.hpp>
#include <boost/json.hpp>

#include "api/client/diagnostics/status_json.h"
#include "api/codec/yaml.h"
#include "api/release.h"
#include "api/scheme.h"
#include "base/clock.h"
#include "base/log_format.h"
#include "base/version.h"

namespace api {
namespace {

#ifdef __clang__
constexpr const char* kCompilerName = "clang";
#else
constexpr const char* kCompilerName = "gcc";
#endif
#ifdef __OPTIMIZE__
constexpr std::string_view kCompilerSuffix;
#else
constexpr std::string_view kCompilerSuffix = kUnoptimizedSuffix;
#endif

std::map<std::string, std::string>& process_flags() {
    static auto* flags = new std::map<std::string, std::string>;
    return *flags;
}

std::vector<std::string> split_trimmed(std::string_view text, char separator) {
    std::vector<std::string> out;
    boost::split(out, text, [&](char c) { return c == separator; });
    for (auto& part : out)
        boost::trim(part);
    return out;
}

struct ZPage {
    std::string_view component;
    const char* kind;  // "Statusz" or "Flagz"
    std::string text;
    boost::json::object fields;
};

DiagnosticPage negotiate_z_page(ZPage page, std::string_view accept) {
    for (const auto& range : split_trimmed(accept, ',')) {
        const auto parts = split_trimmed(range, ';');
        const std::string& type = parts.front();
        if (type.empty() || type == "*/*" || type == "text/*" || type == "text/plain")
            return {200, fmt::format("\n{} {}\nWarning: This page is for debugging. Its format may "
                                     "change, so programs should request JSON.\n\n{}",
                                     page.component, boost::to_lower_copy(std::string(page.kind)),
                                     page.text)};
        const auto has = [&](const std::string& part) {
            return std::ranges::count(parts, part) > 0;
        };
        const std::string version = has("v=v1beta1") ? "v1beta1" : "v1alpha1";
        if ((type != "application/json" && type != "application/yaml") || !has("g=config.k8s.io") ||
            !has("v=" + version) || !has(std::string("as=") + page.kind))
            continue;
        page.fields["kind"] = page.kind;
        page.fields["apiVersion"] = "config.k8s.io/" + version;
        page.fields["metadata"] = boost::json::object{{"name", std::string(page.component)}};
        return {
            200,
            type == "application/json" ? boost::json::serialize(page.fields) : to_yaml(page.fields),
            type};
    }
    return {406,
            fmt::format("accept text/plain, or application/json;g=config.k8s.io;v=v1beta1;as={}\n",
                        page.kind)};
}

std::string status_lines(const base::ProcessStatus& status) {
    std::string out = fmt::format("Coxswain release: {}\n", status.release);
    if (status.member)
        out += fmt::format("Member lacks log entries: {}\nMember lacks its database: {}\n",
                           status.member->lacks_log, status.member->lacks_database);
    if (status.keyring) out += fmt::format("Keyring serial: {}\n", status.keyring->serial);
    out += fmt::format("Standing conditions: {}\n", status.conditions.size());
    for (const base::Condition& condition : status.conditions)
        out += fmt::format("  {}: {}\n", condition.type, condition.text());
    return out;
}

}  // namespace

void HealthReport::add(const std::string& check, bool passed) {
    lines_ += passed ? fmt::format("[+]{} ok\n", check)
                     : fmt::format("[-]{} failed: reason withheld\n", check);
    failed_ = failed_ || !passed;
    slis_
        ->gauge("kubernetes_healthcheck",
                "Last result of a health check: 1 if it passed, otherwise 0. On /metrics/slis.",
                {{"name", check}, {"type", kind_}})
        .set(passed ? 1 : 0);
    slis_
        ->counter("kubernetes_healthchecks_total",
                  "Number of health checks, by result. On /metrics/slis.",
                  {{"name", check}, {"status", passed ? "success" : "error"}, {"type", kind_}})
        .add();
}

void HealthReport::exclude(const std::string& check) {
    lines_ += fmt::format("[+]{} excluded: ok\n", check);
}

DiagnosticPage HealthReport::page(bool verbose) const {
    if (lines_.empty()) return {404, "404 page not found\n"};
    if (failed_) return {500, lines_ + kind_ + " check failed\n"};
    return {200, verbose ? lines_ + kind_ + " check passed\n" : "ok"};
}

bool is_log_healthy() {
    return base::log_stall_time() < std::chrono::minutes(2);
}

DiagnosticPage slis_page(const base::Registry& slis) {
    base::Registry process;
    base::add_process_metrics(&process);
    return {200, slis.render() + process.render("process_start_time"), kMetricsContentType};
}

std::map<std::string, std::string> build_info(const std::string& binary) {
    const std::string version =
        g_reports_binary_version || release_of_version(binary) == emulated_release()
            ? binary
            : emulated_release().first_version();
    const auto dot = version.find('.');
    const int oldest = g_reports_binary_version ? kOldestRelease.minor : 0;
    return {
        {"major", version.substr(1, dot - 1)},
        {"minor", version.substr(dot + 1, version.find('.', dot + 1) - dot - 1)},
        {"emulationMajor", "1"},
        {"emulationMinor", std::to_string(emulated_release().minor)},
        {"minCompatibilityMajor", "1"},
        {"minCompatibilityMinor", std::to_string(std::max(emulated_release().minor - 1, oldest))},
        {"gitVersion", version + "+coxswain"},
        {"gitCommit", std::string(base::kVersion.commit)},
        {"gitTreeState", base::kVersion.text.ends_with(".dirty") ? "dirty" : "clean"},
        {"buildDate", std::string(base::kVersion.time)},
        {"goVersion", "none"},
        {"compiler", kCompilerName + std::string(kCompilerSuffix)},
        {"platform", BOOST_ARCH_ARM ? "linux/arm64" : "linux/amd64"}};
}

void add_build_info(const std::string& version, base::Registry* registry) {
    auto info = build_info(version);
    registry
        ->gauge("kubernetes_build_info", "Always 1. The labels are the fields of /version.",
                {{"build_date", info["buildDate"]},
                 {"compiler", info["compiler"]},
                 {"git_commit", info["gitCommit"]},
                 {"git_tree_state", info["gitTreeState"]},
                 {"git_version", info["gitVersion"]},
                 {"go_version", info["goVersion"]},
                 {"major", info["major"]},
                 {"minor", info["minor"]},
                 {"platform", info["platform"]}})
        .set(1);
}

void set_process_flags(std::map<std::string, std::string> flags) {
    process_flags() = std::move(flags);
}

DiagnosticPage statusz_page(std::string_view component, std::string_view accept) {
    const auto start = static_cast<std::time_t>(base::process_start_time());
    const std::int64_t uptime =
        std::max<std::int64_t>(0, std::chrono::system_clock::to_time_t(base::system_now()) - start);
    const std::string started = fmt::format("{:%FT%TZ}", fmt::gmtime(start));
    auto info = build_info(kKubernetesVersion);
    const std::string binary = std::string(kKubernetesVersion).substr(1) + "+coxswain";
    const std::string emulated = emulated_release().text();
    const std::vector<std::string> paths{"/flagz",  "/healthz", "/livez",  "/metrics",
                                         "/readyz", "/statusz", "/version"};
    const base::ProcessStatus status = base::process_status();
    return negotiate_z_page(
        {component,
         "Statusz",
         fmt::format("Started: {}\nUp: {} hr {:02} min {:02} sec\nGo version: {}\n"
                     "Binary version: {}\nEmulation version: {}\nPaths: {}\n{}",
                     started, uptime / 3600, uptime / 60 % 60, uptime % 60, info["goVersion"],
                     binary, emulated, fmt::join(paths, " "), status_lines(status)),
         {{"startTime", started},
          {"uptimeSeconds", uptime},
          {"goVersion", info["goVersion"]},
          {"binaryVersion", binary},
          {"emulationVersion", emulated},
          {"paths", boost::json::value_from(paths)},
          {"coxswain", status_json(status)}}},
        accept);
}

DiagnosticPage flagz_page(std::string_view component, std::string_view accept) {
    ZPage page{component, "Flagz", "", {}};
    auto& flags = page.fields["flags"].emplace_object();
    for (const auto& [name, value] : process_flags()) {
        page.text += fmt::format("{}={}\n", name, value);
        flags[name] = value;
    }
    return negotiate_z_page(std::move(page), accept);
}

}  // namespace api
