#include "apiserver/config/config_file.h"

#include "api/codec/yaml.h"
#include "api/codec/yaml_file.h"
#include "api/kinds/expressions.h"
#include "base/conditions.h"
#include "base/file.h"
#include "base/log.h"
#include "base/metrics.h"

namespace apiserver {

std::vector<api::TypeMeta> config_versions(const std::string& kind, const std::string& group) {
    return {{group + "/v1", kind}, {group + "/v1beta1", kind}, {group + "/v1alpha1", kind}};
}

base::Status parse_config(std::string_view text, const std::vector<api::TypeMeta>& types,
                          google::protobuf::Message* out) {
    TRY(const auto value, api::parse_yaml(text));
    const auto found = api::peek_type(api::json_text(value));
    const bool is_known = found && std::ranges::count(types, *found) > 0;
    return api::read_settings(text, is_known ? *found : types.front(), out);
}

base::Status first_error(const kinds::FieldErrors& errors) {
    if (errors.empty()) return {};
    return base::invalid_argument(errors.front().to_string());
}

api::cel::TypePtr cel_object(std::string name, const std::vector<const char*>& strings,
                             const std::map<std::string, api::cel::TypePtr>& fields) {
    api::cel::Type out{.kind = api::cel::Type::Kind::kObject, .name = std::move(name)};
    for (const char* field : strings)
        out.fields[api::cel::escape_name(field)] = {field, api::cel::parse_type("string")};
    for (const auto& [field, type] : fields)
        out.fields[field] = {field, type};
    return std::make_shared<const api::cel::Type>(std::move(out));
}

api::cel::Program compile_config_expression(const std::string& text,
                                            const api::cel::Variable& variable,
                                            api::cel::Type::Kind result, const kinds::Place& at) {
    if (!at.needs(text)) return {};
    kinds::check_expression(text, {variable}, result, at);
    auto program = api::cel::Program::compile(text, {variable});
    return program ? std::move(*program) : api::cel::Program();
}

base::Result<std::string> ReloadedFile::contents() const {
    return read_ ? read_(path_) : base::read_file(path_);
}

base::Status ReloadedFile::follow(std::string path, Apply apply, Read read) {
    read_ = std::move(read);
    path_ = std::move(path);
    apply_ = [this, apply = std::move(apply)](const std::string& text) -> base::Status {
        if (!read_) TRY_VOID(api::read_yaml_file(text, path_));
        return apply(text);
    };
    const auto text = contents();
    if (!text) return text.error().with_context(flag_);
    if (const auto applied = apply_(*text); !applied)
        return applied.error().with_context(flag_ + " " + path_);
    last_read_ = last_tried_ = *text;
    report({});
    timer_.every(std::chrono::seconds(1), [this] { poll(); });
    return {};
}

void ReloadedFile::poll() {
    const auto file = contents();
    const std::string text = file ? *file : file.error().message;
    // A file that is half written may be valid, so it must be the same twice in a row.
    if (std::exchange(last_read_, text) != text) return;
    const auto ended_with = [this](base::Code code) {
        return !last_result_ && last_result_.error().code == code;
    };
    const bool is_same = std::exchange(last_tried_, text) == text;
    const bool is_reported = is_same && ended_with(base::Code::kUnavailable);
    if (is_same && !is_reported && !ended_with(base::Code::kAborted)) return;
    last_result_ = file ? apply_(text) : base::Status(file.error());
    if (!last_result_ && (is_reported || ended_with(base::Code::kAborted))) return;
    report(last_result_);
    if (reports_) metrics_.count_reload(last_result_.has_value());
}

void ReloadedFile::report(const base::Status& applied) const {
    if (!reports_) return;
    base::metrics()
        .gauge("coxswain_config_last_reload_successful",
               "1 if the file of this flag is in effect, and 0 if its last change was rejected.",
               {{"flag", flag_}})
        .set(applied ? 1 : 0);
    if (!applied) {
        // The error may quote the file.
        base::report_failure(base::ConditionType::kReload, flag_, "");
        LOG_ERROR("apiserver", "cannot reload {} {}; keeping the previous configuration: {}", flag_,
                  path_, applied.error().message);
        return;
    }
    base::report_success(base::ConditionType::kReload, flag_);
    LOG_INFO("apiserver", "loaded {} {}", flag_, path_);
    metrics_.set_current(last_tried_);
}

}  // namespace apiserver
