#pragma once
// The diagnostic pages that the API server, the scheduler and the controllers have in common, in
// upstream's formats. Any thread, unless stated otherwise; nothing here fails.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/metrics.h"

namespace api {

// Ends the field `compiler` of /version in a build that is not optimized.
inline constexpr std::string_view kUnoptimizedSuffix = " -O0";

inline constexpr const char* kMetricsContentType = "text/plain; version=0.0.4; charset=utf-8";

struct DiagnosticPage {
    int status = 200;
    std::string body;
    std::string content_type = "text/plain; charset=utf-8";
};

// The results of one request for /healthz, /livez or /readyz.
class HealthReport {
  public:
    // `kind`: "healthz", "livez" or "readyz". Results are counted in `slis`, which outlives it.
    HealthReport(std::string_view kind, base::Registry* slis) : kind_(kind), slis_(slis) {}

    void add(const std::string& check, bool passed);
    void exclude(const std::string& check);
    // 404 if there was no check. Failures give no reason, because anyone may read the page.
    DiagnosticPage page(bool verbose) const;

  private:
    std::string kind_;
    base::Registry* slis_;
    std::string lines_;
    bool failed_ = false;
};

// The `log` health check: false once stderr has blocked for two minutes.
bool is_log_healthy();

// /metrics/slis of the registry that HealthReport counts in.
DiagnosticPage slis_page(const base::Registry& slis);

// Clients such as Helm choose APIs by the version that a server reports, so that is the emulated
// one. Only kube-apiserver's own --emulated-version reports the binary's. Set before threads start.
inline bool g_reports_binary_version = false;

// The fields of /version, by their JSON names. `version` is as "v1.37.0".
std::map<std::string, std::string> build_info(const std::string& binary);
// Adds kubernetes_build_info.
void add_build_info(const std::string& version, base::Registry* registry);

// Records this process's flags for /flagz. They must hold no secret. Call it before other threads
// run.
void set_process_flags(std::map<std::string, std::string> flags);

// Text, or a config.k8s.io object if the Accept header asks for one. Otherwise 406.
DiagnosticPage statusz_page(std::string_view component, std::string_view accept);
DiagnosticPage flagz_page(std::string_view component, std::string_view accept);

}  // namespace api
