// apiextensions-apiserver's pkg/apis/apiextensions/validation/validation.go: all but schemas and
// conversion.

#include <fmt/format.h>
#include <google/protobuf/util/message_differencer.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/codec/json.h"
#include "api/conditions.h"
#include "api/field_errors.h"
#include "api/names.h"
#include "base/ascii.h"
#include "api/schema/cel/formats.h"
#include "api/schema/structural/definition_checks.h"
#include "api/schema/structural/field_path.h"

namespace api::structural {
namespace {

constexpr std::size_t kMostSelectableFields = 8;

bool same(const google::protobuf::Message& a, const google::protobuf::Message& b) {
    return google::protobuf::util::MessageDifferencer::Equals(a, b);
}

bool is_established(const Definition& definition) {
    return api::is_condition_true(definition.status().conditions(), "Established");
}

using VersionsByName = std::map<std::string_view, const Version*>;

VersionsByName versions_of(const Definition* definition) {
    VersionsByName out;
    if (definition != nullptr)
        for (const Version& version : definition->spec().versions())
            out.emplace(version.name(), &version);
    return out;
}

class Checker {
  public:
    Checker(const Definition& definition, const Definition* old, FieldErrors* errors)
        : definition_(definition), spec_(definition.spec()), old_(old), errors_(*errors) {}

    void run();
    void accepted_names() { names(definition_.status().acceptednames(), "status.acceptedNames"); }

  private:
    void required(std::string path, std::string detail = "") {
        add_error(&errors_, FieldError::required(std::move(path), std::move(detail)));
    }
    void invalid(std::string path, std::string_view value, std::string detail) {
        add_error(&errors_, FieldError::invalid(std::move(path), value, std::move(detail)));
    }
    // `mixed_case`: of which only the lower case form must be a label.
    void label(std::string path, std::string_view value, bool mixed_case = false) {
        if (value.empty() && !path.ends_with(']')) return;
        const std::string wrong = bad_dns1035_label(mixed_case ? base::to_lower(value) : value);
        constexpr auto kMixed = "may have mixed case, but should otherwise match: ";
        if (!wrong.empty()) invalid(std::move(path), value, (mixed_case ? kMixed : "") + wrong);
    }

    void name();
    void group_and_scope();
    void names(const crd::CustomResourceDefinitionNames& names, const std::string& path);
    // What all versions have alike is checked once, and told where upstream has it then.
    struct Alike {
        bool schema, subresources, columns, fields;
    };
    Alike alike() const;
    void versions();
    void version(int i, const Alike& alike);
    void deprecation(const Version& version, const std::string& path);
    void subresources(const crd::CustomResourceSubresources& s, const std::string& path);
    void replicas_path(const std::string& value, const std::string& path, const char* under);
    void column(const crd::CustomResourceColumnDefinition& column, const std::string& path);
    void selectable_fields(const Version& version, const std::string& path);
    // Whether the stored definition has the same.
    bool had_schema(const Version& version) const;
    bool had_selectable_fields(const Version& version) const;
    void stored_versions();
    void unpruned();
    void approval();
    void immutable();

    const Definition& definition_;
    const crd::CustomResourceDefinitionSpec& spec_;
    const Definition* old_;
    const VersionsByName old_versions_ = versions_of(old_);
    FieldErrors& errors_;
    Leniency leniency_;
};

Leniency leniency_of(const Definition* old) {
    Leniency out;
    if (old == nullptr) {
        out.any_ca_bundle = true;
        return out;
    }
    const auto& conversion = old->spec().conversion();
    const std::string& bundle = conversion.webhook().clientconfig().cabundle();
    out.any_review_version =
        conversion.webhook().conversionreviewversions_size() > 0 && !has_review_version(conversion);
    out.any_ca_bundle = !is_established(*old) || (!bundle.empty() && !is_ca_bundle(bundle));
    for (const auto& version : old->spec().versions()) {
        const Props& schema = version.schema().openapiv3schema();
        out.non_atomic_sets = out.non_atomic_sets || has_non_atomic_set(schema);
        out.loose_map_keys = out.loose_map_keys || has_loose_map_keys(schema);
    }
    return out;
}

void Checker::run() {
    leniency_ = leniency_of(old_);
    name();
    group_and_scope();
    versions();
    const auto& names_given = spec_.names();
    for (const auto& [field, value] :
         {std::pair<const char*, const std::string&>{"plural", names_given.plural()},
          {"singular", names_given.singular()},
          {"kind", names_given.kind()},
          {"listKind", names_given.listkind()}})
        if (value.empty()) required(std::string("spec.names.") + field);
    names(names_given, "spec.names");
    if (spec_.has_conversion())
        check_conversion(spec_.conversion(), leniency_, "spec.conversion", &errors_);
    if (old_ != nullptr) immutable();
    accepted_names();
    stored_versions();
    approval();
    if (spec_.preserveunknownfields() && (old_ == nullptr || !old_->spec().preserveunknownfields()))
        errors_.push_back(FieldError::invalid_raw(
            "spec.preserveUnknownFields", "true",
            "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in "
            "spec.versions[*].schema instead"));
    if (spec_.preserveunknownfields()) unpruned();
}

// What goes only with objects that are pruned.
void Checker::unpruned() {
    const auto& all = spec_.versions();
    if (std::any_of(all.begin(), all.end(), [](const Version& v) {
            return any_schema(v.schema().openapiv3schema(),
                              [](const Props& s) { return s.has_default_(); });
        }))
        errors_.push_back(
            FieldError::invalid_raw("spec.preserveUnknownFields", "true",
                                    "must be false in order to use defaults in the schema"));
    const std::string& strategy = spec_.conversion().strategy();
    if (spec_.has_conversion() && strategy != "None")
        invalid("spec.conversion.strategy", strategy,
                "must be None if spec.preserveUnknownFields is true");
}

void Checker::name() {
    const std::string& name = definition_.metadata().name();
    if (old_ == nullptr && !name.empty() && name != spec_.names().plural() + "." + spec_.group())
        invalid("metadata.name", name, "must be spec.names.plural+\".\"+spec.group");
}

void Checker::group_and_scope() {
    if (spec_.group().empty()) {
        required("spec.group");
    } else if (const auto wrong = bad_dns1123_subdomain(spec_.group()); !wrong.empty()) {
        invalid("spec.group", spec_.group(), wrong);
    } else if (spec_.group().find('.') == std::string::npos) {
        invalid("spec.group", spec_.group(), "should be a domain with at least one dot");
    }
    if (spec_.scope().empty())
        required("spec.scope");
    else if (spec_.scope() != "Cluster" && spec_.scope() != "Namespaced")
        errors_.push_back(
            FieldError::not_supported("spec.scope", spec_.scope(), {"Cluster", "Namespaced"}));
}

void Checker::names(const crd::CustomResourceDefinitionNames& names, const std::string& path) {
    label(path + ".plural", names.plural());
    label(path + ".singular", names.singular());
    label(path + ".kind", names.kind(), true);
    label(path + ".listKind", names.listkind(), true);
    for (int i = 0; i < names.shortnames_size(); ++i)
        label(fmt::format("{}.shortNames[{}]", path, i), names.shortnames(i));
    if (!names.kind().empty() && names.kind() == names.listkind())
        invalid(path + ".listKind", names.listkind(), "kind and listKind may not be the same");
    for (int i = 0; i < names.categories_size(); ++i)
        label(fmt::format("{}.categories[{}]", path, i), names.categories(i));
}

Checker::Alike Checker::alike() const {
    // `part` answers a message with nothing but what is compared.
    const auto all_alike = [&](void (*part)(const Version&, Version*)) {
        const auto& all = spec_.versions();
        Version first;
        if (!all.empty()) part(all[0], &first);
        return std::all_of(all.begin(), all.end(), [&](const Version& v) {
            Version other;
            part(v, &other);
            return same(first, other);
        });
    };
    return {all_alike([](const Version& v, Version* out) { *out->mutable_schema() = v.schema(); }),
            all_alike([](const Version& v, Version* out) {
                *out->mutable_subresources() = v.subresources();
            }),
            all_alike([](const Version& v, Version* out) {
                *out->mutable_additionalprintercolumns() = v.additionalprintercolumns();
            }),
            all_alike([](const Version& v, Version* out) {
                *out->mutable_selectablefields() = v.selectablefields();
            })};
}

void Checker::versions() {
    const auto& all = spec_.versions();
    const Alike parts = alike();
    std::set<std::string> names;
    int storage = 0;
    for (int i = 0; i < all.size(); ++i) {
        names.insert(all[i].name());
        storage += all[i].storage() ? 1 : 0;
        version(i, parts);
    }
    const bool are_unique = names.size() == static_cast<std::size_t>(all.size());
    if (are_unique && storage == 1) return;
    const std::string told = all.empty() ? "null" : shown(to_value(spec_).at("versions"));
    if (!are_unique)
        errors_.push_back(
            FieldError::invalid_raw("spec.versions", told, "must contain unique version names"));
    if (storage != 1)
        errors_.push_back(FieldError::invalid_raw(
            "spec.versions", told, "must have exactly one version marked as storage version"));
}

void Checker::version(int i, const Alike& alike) {
    if (!has_room(&errors_)) return;
    const Version& version = spec_.versions(i);
    const std::string path = fmt::format("spec.versions[{}]", i);
    if (const auto wrong = bad_dns1035_label(version.name()); !wrong.empty()) {
        invalid(path + ".name", version.name(), wrong);
        // Upstream keeps the first one's name in a field of v1beta1, too.
        if (i == 0 && !version.name().empty()) invalid("spec.version", version.name(), wrong);
    }
    deprecation(version, path + ".deprecationWarning");

    Leniency leniency = leniency_;
    leniency.costly_rules = had_schema(version);
    const auto& all = spec_.versions();
    const auto has_status = [](const Version& v) { return v.subresources().has_status(); };
    const bool status =
        alike.schema && i == 0 ? std::ranges::any_of(all, has_status) : has_status(version);
    if (!version.schema().has_openapiv3schema())
        required(path + ".schema.openAPIV3Schema");
    else if (!alike.schema || i == 0)
        check_schema(version.schema().openapiv3schema(), status, leniency,
                     (alike.schema ? "spec.validation" : path + ".schema") + ".openAPIV3Schema",
                     &errors_);
    if (version.selectablefields_size() > 0 && (!alike.fields || i == 0)) {
        // What all versions have alike, fields or schemas, upstream looks at apart from the rest:
        // it takes no fields where only one of the two is so.
        const std::string at = alike.fields ? "spec" : path;
        if (version.schema().has_openapiv3schema() && alike.fields == alike.schema)
            selectable_fields(version, at);
        else
            invalid(at + ".selectableFields", "",
                    alike.fields
                        ? "may only be set when validations.schema is included"
                        : "may only be set when `version.schema.openAPIV3Schema` is not included");
    }

    if (!alike.subresources || i == 0)
        subresources(version.subresources(),
                     (alike.subresources ? "spec" : path) + ".subresources");
    if (!alike.columns || i == 0)
        for (int c = 0; c < version.additionalprintercolumns_size(); ++c)
            column(
                version.additionalprintercolumns(c),
                fmt::format("{}.additionalPrinterColumns[{}]", alike.columns ? "spec" : path, c));
}

void Checker::deprecation(const Version& version, const std::string& path) {
    if (!version.has_deprecationwarning()) return;
    // Go's unicode.IsPrint.
    static const Regex kPrintable = *Regex::compile(R"(^[\pL\pM\pN\pP\pS ]*$)");
    const std::string& text = version.deprecationwarning();
    if (!version.deprecated())
        return invalid(path, text, "can only be set for deprecated versions");
    if (text.size() > 256) invalid(path, text, "must be <= 256 characters long");
    if (text.empty()) invalid(path, text, "must not be an empty string");
    if (!kPrintable.matches(text))
        invalid(path, text, "must only contain printable UTF-8 characters");
}

void Checker::replicas_path(const std::string& value, const std::string& path, const char* under) {
    if (value.empty()) return required(path);
    if (value.front() != '.')
        return invalid(path, value, "must be a simple json path starting with .");
    if (!value.starts_with(std::string(".") + under + "."))
        invalid(path, value, std::string("should be a json path under .") + under);
}

void Checker::subresources(const crd::CustomResourceSubresources& s, const std::string& path) {
    if (!s.has_scale()) return;
    replicas_path(s.scale().specreplicaspath(), path + ".scale.specReplicasPath", "spec");
    replicas_path(s.scale().statusreplicaspath(), path + ".scale.statusReplicasPath", "status");
    const std::string& selector = s.scale().labelselectorpath();
    const std::string at = path + ".scale.labelSelectorPath";
    if (selector.empty()) return;
    if (selector.front() != '.')
        invalid(at, selector, "must be a simple json path starting with .");
    else if (!selector.starts_with(".spec.") && !selector.starts_with(".status."))
        invalid(at, selector, "should be a json path under either .spec or .status");
}

void Checker::column(const crd::CustomResourceColumnDefinition& column, const std::string& path) {
    const auto is_in = [](const std::string& text, std::initializer_list<std::string_view> all) {
        return std::find(all.begin(), all.end(), text) != all.end();
    };
    constexpr auto kTypes = "must be one of boolean,date,integer,number,string";
    if (column.name().empty()) required(path + ".name");
    if (column.type().empty())
        required(path + ".type", kTypes);
    else if (!is_in(column.type(), {"boolean", "date", "integer", "number", "string"}))
        invalid(path + ".type", column.type(), kTypes);
    if (!column.format().empty() &&
        !is_in(column.format(),
               {"int32", "int64", "float", "double", "byte", "date", "date-time", "password"}))
        invalid(path + ".format", column.format(),
                "must be one of byte,date,date-time,double,float,int32,int64,password");
    if (column.jsonpath().empty())
        required(path + ".JSONPath");
    else if (column.jsonpath().front() != '.')
        invalid(path + ".JSONPath", column.jsonpath(),
                "must be a simple json path starting with .");
}

void Checker::selectable_fields(const Version& version, const std::string& path) {
    const auto node = compile(version.schema().openapiv3schema());
    std::set<std::string> seen;
    for (int i = 0; i < version.selectablefields_size(); ++i) {
        const std::string& text = version.selectablefields(i).jsonpath();
        const std::string at = fmt::format("{}.selectableFields[{}].jsonPath", path, i);
        if (text.empty()) {
            required(at);
            continue;
        }
        const auto field = find_field(text, *node, false);
        if (!field) {
            invalid(at, text, "is an invalid path: " + field.error().message);
            continue;
        }
        using Type = Node::Type;
        const Type type = field->node == nullptr ? Type::kAny : field->node->type;
        if (field->text == "metadata" || field->text.starts_with("metadata."))
            invalid(at, text, "must not point to fields in metadata");
        if (type != Type::kString && type != Type::kBoolean && type != Type::kInteger)
            invalid(
                at, text,
                "must point to a field of type string, boolean or integer. Enum string fields and "
                "strings with formats are allowed.");
        if (!seen.insert(field->text).second) add_error(&errors_, FieldError::duplicate(at, text));
    }
    if (seen.size() > kMostSelectableFields && !had_selectable_fields(version))
        errors_.push_back(
            FieldError::too_many(path + ".selectableFields", seen.size(), kMostSelectableFields));
}

bool Checker::had_schema(const Version& version) const {
    const auto old = old_versions_.find(version.name());
    return old != old_versions_.end() && same(old->second->schema(), version.schema());
}

bool Checker::had_selectable_fields(const Version& version) const {
    const auto old = old_versions_.find(version.name());
    const auto path = &crd::SelectableField::jsonpath;
    return old != old_versions_.end() &&
           std::ranges::equal(old->second->selectablefields(), version.selectablefields(), {}, path,
                              path);
}

void Checker::stored_versions() {
    const auto& stored = definition_.status().storedversions();
    const std::string path = "status.storedVersions";
    const auto told = [&] {
        boost::json::array out;
        for (const auto& name : stored)
            out.push_back(boost::json::string(name));
        return shown(out);
    };
    if (stored.empty()) {
        errors_.push_back(
            FieldError::invalid_raw(path, "[]", "must have at least one stored version"));
        return;
    }
    const std::set<std::string_view> stored_names(stored.begin(), stored.end());
    for (const auto& version : spec_.versions())
        if (version.storage() && !stored_names.contains(version.name()) && has_room(&errors_))
            errors_.push_back(FieldError::invalid_raw(
                path, told(), "must have the storage version " + version.name()));
    const VersionsByName all = versions_of(&definition_);
    for (int i = 0; i < stored.size(); ++i)
        if (!all.contains(stored[i]))
            invalid(fmt::format("{}[{}]", path, i), stored[i],
                    fmt::format(
                        "missing from spec.versions; {0} was previously a storage version, and "
                        "must remain in spec.versions until a storage migration ensures no data "
                        "remains persisted in {0} and removes {0} from status.storedVersions",
                        stored[i]));
}

// Groups of Kubernetes itself need an approval, or a word that there is none.
void Checker::approval() {
    const auto now = approval_of(definition_);
    const auto is_good = [](const Approval& a) {
        return a.reason.empty() || a.reason == "ApprovedAnnotation" ||
               a.reason == "UnapprovedAnnotation";
    };
    if (is_good(now)) return;
    if (old_ != nullptr && approval_of(*old_).reason == now.reason) return;
    const std::string path = fmt::format("metadata.annotations[{}]", kApproved);
    if (now.reason == "MissingAnnotation")
        required(path, now.message);
    else
        invalid(path, definition_.metadata().annotations().at(kApproved), now.message);
}

void Checker::immutable() {
    const auto compare = [&](const char* path, const std::string& now, const std::string& before) {
        if (now != before) invalid(path, now, "field is immutable");
    };
    const auto& before = old_->spec();
    if (is_established(*old_)) {
        compare("spec.scope", spec_.scope(), before.scope());
        compare("spec.names.kind", spec_.names().kind(), before.names().kind());
    }
    compare("spec.group", spec_.group(), before.group());
    compare("spec.names.plural", spec_.names().plural(), before.names().plural());
}

}  // namespace

void validate(const Definition& definition, const Definition* old, FieldErrors* errors) {
    Checker(definition, old, errors).run();
}

void validate_status(const Definition& definition, FieldErrors* errors) {
    Checker(definition, nullptr, errors).accepted_names();
}

}  // namespace api::structural
