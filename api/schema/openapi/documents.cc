#include "api/schema/openapi/documents.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <boost/json.hpp>
#include <set>
#include <string_view>

#include "api/release.h"
#include "api/schema/openapi/openapi.h"
#include "api/schema/openapi/v2.h"
#include "base/crc32c.h"

namespace api {
namespace {

using Crd = apiextensions::CustomResourceDefinition;
using SharedText = std::shared_ptr<const std::string>;

// A path or a schema, encoded with its name.
struct Member {
    std::string name;
    SharedText owner;  // the latest document if that has the member, so that it is held only once
    std::string_view bytes;

    void own(std::string text) {
        owner = std::make_shared<const std::string>(std::move(text));
        bytes = *owner;
    }
};
using Members = std::vector<Member*>;

struct EncodedPart {
    std::vector<Member> paths;
    std::vector<Member> schemas;
    openapi::Messages messages;
    std::shared_ptr<const ForeignApi> source;  // keeps the address in the part's key from reuse
};

std::string path_of(const Crd& crd, const apiextensions::CustomResourceDefinitionVersion& version) {
    return fmt::format("apis/{}/{}", crd.spec().group(), version.name());
}

// Whether the document `path` has resources of the CRD. The empty path is that of the whole API.
bool is_listed_in(const Crd& crd, std::string_view path) {
    return path.empty() || std::ranges::any_of(crd.spec().versions(), [&](const auto& version) {
               return version.served() && path == path_of(crd, version);
           });
}

// The paths of all documents.
std::set<std::string> paths_of(const OpenApiSources& sources) {
    std::set<std::string> out{""};
    for (std::string& path : openapi_v3_paths())
        out.insert(std::move(path));
    for (const auto& crd : sources.crds)
        for (const auto& version : crd->spec().versions())
            if (version.served()) out.insert(path_of(*crd, version));
    return out;
}

// Appends the members whose names are not yet `taken`. The others must not keep the previous
// document alive.
void add_new(std::vector<Member>* members, std::set<std::string_view>* taken, Members* out) {
    for (Member& member : *members)
        if (taken->insert(member.name).second)
            out->push_back(&member);
        else
            member.own(std::string(member.bytes));
}

std::size_t size_of(const Members& members) {
    std::size_t size = 0;
    for (const Member* member : members)
        size += member->bytes.size();
    return size;
}

// Appends the members to `text`, which has room for them, and makes them refer to it.
void move_into(const std::shared_ptr<std::string>& text, const Members& members,
               std::string_view separator) {
    for (Member* member : members) {
        if (member != members.front()) text->append(separator);
        text->append(member->bytes);
        member->bytes = std::string_view(*text).substr(text->size() - member->bytes.size());
        member->owner = text;
    }
}

}  // namespace

// One document and its parts.
class OpenApiDocuments::Builder {
  public:
    Builder(OpenApiFormat format, std::string path, std::size_t* parts_built)
        : format_(format), path_(std::move(path)), parts_built_(*parts_built) {}

    // Returns whether the document has changed.
    bool update(const OpenApiSources& sources);
    const OpenApiDocument& document() const { return document_; }

  private:
    // The part that is kept under `key`, or else what `describe` returns.
    template <class Describe>
    EncodedPart& part(const std::string& key, const Describe& describe);
    EncodedPart& part_of(const Ptr<Crd>& crd);
    std::vector<Member> encode(const boost::json::object& members, bool are_paths) const;
    ResourceList listed(ResourceList resources) const;
    // `parts` are in the order of precedence. The first `own` of them are not of aggregated APIs.
    void join(const std::vector<EncodedPart*>& parts, std::size_t own);
    openapi::Frame frame(const Members& paths, const Members& schemas) const;
    openapi::Dialect dialect() const {
        return format_ == OpenApiFormat::kV3Json ? openapi::Dialect::kV3 : openapi::Dialect::kV2;
    }

    OpenApiFormat format_;
    std::string path_;
    std::size_t& parts_built_;
    std::map<std::string, EncodedPart> parts_;
    std::set<std::string> wanted_;  // the keys of the parts that update() has needed
    std::set<std::string> joined_;  // those of which document_ consists
    OpenApiDocument document_;
};

template <class Describe>
EncodedPart& OpenApiDocuments::Builder::part(const std::string& key, const Describe& describe) {
    wanted_.insert(key);
    if (const auto found = parts_.find(key); found != parts_.end()) return found->second;
    ++parts_built_;
    const openapi::Part made = describe();
    return parts_[key] = {encode(made.paths, true), encode(made.schemas, false), made.messages, {}};
}

EncodedPart& OpenApiDocuments::Builder::part_of(const Ptr<Crd>& crd) {
    const auto& metadata = crd->metadata();
    return part(fmt::format("CRD {} {}", metadata.name(), metadata.resourceversion()), [&] {
        CustomResources table;
        table.set(crd);
        return openapi::describe_resources(listed(table.all()), dialect());
    });
}

std::vector<Member> OpenApiDocuments::Builder::encode(const boost::json::object& members,
                                                      bool are_paths) const {
    std::vector<Member> out;
    for (const auto& [name, value] : members) {
        Member& member = out.emplace_back();
        member.name = name;
        if (format_ != OpenApiFormat::kV2Protobuf)
            member.own(boost::json::serialize(name) + ":" + boost::json::serialize(value));
        else
            member.own(are_paths ? openapi::v2_path(name, value)
                                 : openapi::v2_definition(name, value));
    }
    return out;
}

ResourceList OpenApiDocuments::Builder::listed(ResourceList resources) const {
    if (!path_.empty())
        std::erase_if(resources, [&](const auto* one) { return openapi_v3_path(*one) != path_; });
    return resources;
}

bool OpenApiDocuments::Builder::update(const OpenApiSources& sources) {
    wanted_.clear();
    std::vector<EncodedPart*> parts{&part("built-in", [&] {
        ResourceList all;
        for (const ResourceInfo& resource : served_resources())
            all.push_back(&resource);
        return openapi::describe_resources(listed(std::move(all)), dialect());
    })};
    if (path_.empty() || path_ == kOpenApiVersionPath)
        parts.push_back(&part("version", [&] { return openapi::describe_version(dialect()); }));
    for (const auto& crd : sources.crds)
        if (is_listed_in(*crd, path_)) parts.push_back(&part_of(crd));

    openapi::Messages messages;
    for (const EncodedPart* one : parts)
        messages.insert(one->messages.begin(), one->messages.end());
    std::string key = "messages";
    for (const auto* message : messages)
        key.append(" ").append(message->full_name());
    parts.insert(parts.begin(),
                 &part(key, [&] { return openapi::describe_messages(messages, dialect()); }));

    const std::size_t own = parts.size();
    for (std::size_t i = 0; path_.empty() && i < sources.aggregated.size(); ++i) {
        const auto& other = sources.aggregated[i];
        parts.push_back(&part(fmt::format("aggregated {} {}", i, fmt::ptr(other.get())), [&] {
            return openapi::Part{other->paths, other->definitions, {}};
        }));
        parts.back()->source = other;
    }
    if (wanted_ == joined_) return false;
    std::erase_if(parts_, [&](const auto& entry) { return !wanted_.contains(entry.first); });
    join(parts, own);
    joined_ = std::move(wanted_);
    return true;
}

void OpenApiDocuments::Builder::join(const std::vector<EncodedPart*>& parts, std::size_t own) {
    Members paths;
    Members schemas;
    std::set<std::string_view> path_names;
    std::set<std::string_view> schema_names;
    for (std::size_t i = 0; i < parts.size(); ++i) {
        add_new(&parts[i]->paths, &path_names, &paths);
        add_new(&parts[i]->schemas, &schema_names, &schemas);
        if (i + 1 == own) std::ranges::sort(schemas, {}, &Member::name);
    }
    const openapi::Frame around = frame(paths, schemas);
    const auto text = std::make_shared<std::string>();
    text->reserve(around.before_paths.size() + size_of(paths) + around.before_schemas.size() +
                  size_of(schemas) + around.end.size() +
                  (around.separator.size() * (paths.size() + schemas.size())));
    text->append(around.before_paths);
    move_into(text, paths, around.separator);
    text->append(around.before_schemas);
    move_into(text, schemas, around.separator);
    text->append(around.end);
    document_ = {text, base::crc32c(*text)};
}

openapi::Frame OpenApiDocuments::Builder::frame(const Members& paths,
                                                const Members& schemas) const {
    const boost::json::object info{{"title", "Kubernetes"},
                                   {"version", emulated_release().first_version()}};
    if (format_ == OpenApiFormat::kV2Protobuf)
        return openapi::v2_frame(info, size_of(paths), size_of(schemas));
    const std::string rest = R"("info":)" + boost::json::serialize(info) + R"(,"paths":{)";
    if (format_ == OpenApiFormat::kV2Json)
        return {R"({"swagger":"2.0",)" + rest, R"(},"definitions":{)", "}}", ","};
    return {R"({"openapi":"3.0.0",)" + rest, R"(},"components":{"schemas":{)", "}}}", ","};
}

OpenApiDocuments::OpenApiDocuments() = default;
OpenApiDocuments::~OpenApiDocuments() = default;

std::optional<OpenApiDocument> OpenApiDocuments::get(OpenApiFormat format, const std::string& path,
                                                     const OpenApiSources& sources) {
    if (path.empty() == (format == OpenApiFormat::kV3Json)) return std::nullopt;
    const std::pair key(format, path);
    if (!builders_.contains(key) && !paths_of(sources).contains(path)) return std::nullopt;
    auto& builder = builders_[key];
    if (builder == nullptr) builder = std::make_unique<Builder>(format, path, &parts_built_);
    // Only a new document adds memory, so this is when those of deleted group versions are freed.
    if (builder->update(sources)) {
        const std::set<std::string> paths = paths_of(sources);
        std::erase_if(builders_,
                      [&](const auto& entry) { return !paths.contains(entry.first.second); });
    }
    const auto found = builders_.find(key);
    return found == builders_.end() ? std::nullopt : std::optional(found->second->document());
}

}  // namespace api
