#pragma once
// Parsing, validating and reloading the files of files.proto.

#include <functional>
#include <string>
#include <vector>

#include "api/codec/json.h"
#include "api/kinds/place.h"
#include "api/schema/cel/program.h"
#include "apiserver/config/reload_metrics.h"
#include "base/loop.h"

namespace apiserver {

// `kind` in v1, v1beta1 and v1alpha1 of `group`.
std::vector<api::TypeMeta> config_versions(const std::string& kind,
                                           const std::string& group = "apiserver.config.k8s.io");
// Parses YAML that has one of `types`. Unknown and duplicate fields are errors.
base::Status parse_config(std::string_view text, const std::vector<api::TypeMeta>& types,
                          google::protobuf::Message* out);
// InvalidArgument with the first of `errors`, if there is one.
base::Status first_error(const kinds::FieldErrors& errors);

// A CEL object type with these fields, and a string field for each of `strings`.
api::cel::TypePtr cel_object(std::string name, const std::vector<const char*>& strings,
                             const std::map<std::string, api::cel::TypePtr>& fields = {});
// On an error, adds it to `at` and returns a program that must not be run.
api::cel::Program compile_config_expression(const std::string& text,
                                            const api::cel::Variable& variable,
                                            api::cel::Type::Kind result, const kinds::Place& at);

// A configuration file that is applied again whenever it changes. Used on one loop.
class ReloadedFile {
  public:
    // Must change nothing if it fails. It is called again every second after Unavailable, and after
    // Aborted, which means that it is still in progress.
    using Apply = std::function<base::Status(const std::string& text)>;
    // Returns the contents of a path that is not a single file.
    using Read = std::function<base::Result<std::string>(const std::string& path)>;

    // Every API loop follows the file, but only one `reports` reloads in the log and the metrics.
    ReloadedFile(base::Loop& loop, std::string flag, ReloadMetrics metrics, bool reports)
        : flag_(std::move(flag)), metrics_(std::move(metrics)), reports_(reports), timer_(loop) {}

    // Applies the file now, and then follows it. Errors name the flag and the file.
    base::Status follow(std::string path, Apply apply, Read read = nullptr);
    void stop() { timer_.cancel(); }

  private:
    base::Result<std::string> contents() const;
    void poll();
    void report(const base::Status& applied) const;

    const std::string flag_;
    const ReloadMetrics metrics_;
    const bool reports_;
    std::string path_;
    Apply apply_;
    Read read_;
    std::string last_read_;
    std::string last_tried_;
    base::Status last_result_;
    base::Timer timer_;
};

}  // namespace apiserver
