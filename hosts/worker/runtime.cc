#include "hosts/worker/runtime.h"

#include <google/protobuf/unknown_field_set.h>
#include <unistd.h>

#include "api/codec/json.h"
#include "base/blocking.h"
#include "base/file.h"
#include "hosts/system/progress.h"
#include "hosts/worker/supervisor.h"
#include "net/client.h"

namespace tools {

namespace {

constexpr base::Millis kSandboxTimeout{60'000};

base::Result<std::string> call_runtime(const std::string& socket, const std::string& method,
                                       const std::string& request, base::Millis timeout) {
    auto out = base::run_blocking<std::string>([&](base::Loop& loop) -> base::Task<std::string> {
        net::GrpcChannel channel(loop, {.endpoints = {{"unix:" + socket, 0}}});
        co_return co_await channel.call("/runtime.v1.RuntimeService/" + method, request, timeout);
    });
    if (!out) return out.error().with_context("the container runtime at " + socket);
    return out;
}

// The values of field 1, which is all that the three messages here need.
base::Result<std::vector<std::string>> first_field(const std::string& message) {
    google::protobuf::UnknownFieldSet fields;
    if (!fields.ParseFromString(message)) return base::data_loss("malformed CRI response");
    std::vector<std::string> out;
    for (int i = 0; i < fields.field_count(); ++i)
        if (const auto& field = fields.field(i);
            field.number() == 1 && field.type() == field.TYPE_LENGTH_DELIMITED)
            out.emplace_back(field.length_delimited());
    return out;
}

std::vector<std::string> images_command(const WorkerView& view, const char* verb,
                                        const char* flag) {
    return {view.host.program("ctr"),
            "--address",
            view.config.runtime(),
            "--namespace=k8s.io",
            "images",
            verb,
            flag};
}

// The program that decompresses it, "cat" for a plain archive, or "" for another file.
std::string_view reader_of(const std::string& file) {
    if (file.ends_with(".tar.gz") || file.ends_with(".tgz")) return "gzip -dc";
    if (file.ends_with(".tar.zst")) return "zstd -dc";
    return file.ends_with(".tar") ? "cat" : "";
}

base::Status import_archive(const WorkerView& view, const std::string& file) {
    constexpr int kSeconds = 1800;
    say("importing {}", file);
    std::vector<std::string> command = images_command(view, "import", "--no-unpack");
    command.insert(command.begin(),
                   {"sh", "-c", fmt::format(R"({} <"$0" | "$@" -)", reader_of(file)), file});
    if (!view.host.has_containerd_1)
        command.insert(command.end(), {"--local", "--label=io.cri-containerd.pinned=pinned"});
    const auto done = run_tool(command, kSeconds);
    return done ? base::Status() : done.error().with_context("cannot import " + file);
}

// From the index of Docker's format or of OCI's. Docker's names may lack the registry.
std::vector<std::string> image_names_in(const std::string& file) {
    const auto index = [&](const char* name) {
        return api::parse_json(run_tool({"tar", "-xOf", file, name}).value_or(""))
            .value_or(nullptr);
    };
    std::vector<std::string> out;
    for (const auto& image : array_at(index("manifest.json"), ""))
        for (const auto& tag : array_at(image, "/RepoTags"))
            out.push_back(string_at(tag, ""));
    if (out.empty())
        for (const auto& image : array_at(index("index.json"), "/manifests"))
            out.push_back(string_at(image, "/annotations/io.containerd.image.name"));
    std::erase(out, "");
    return out;
}

}  // namespace

base::Status probe_runtime(const std::string& socket) {
    TRY_VOID(call_runtime(socket, "Version", "", base::Millis(2000)));
    return {};
}

base::Result<std::vector<std::string>> list_sandboxes(const std::string& socket) {
    TRY(const std::string list, call_runtime(socket, "ListPodSandbox", "", kSandboxTimeout));
    TRY(const auto pods, first_field(list));
    std::vector<std::string> out;
    for (const std::string& pod : pods) {
        TRY(const auto ids, first_field(pod));
        out.insert(out.end(), ids.begin(), ids.end());
    }
    return out;
}

base::Status remove_pods(const std::string& socket) {
    TRY(const auto ids, list_sandboxes(socket));
    for (const std::string& id : ids) {
        google::protobuf::UnknownFieldSet fields;
        fields.AddLengthDelimited(1, id);
        std::string request;
        (void)fields.SerializeToString(&request);
        for (const char* method : {"StopPodSandbox", "RemovePodSandbox"})
            TRY_VOID(call_runtime(socket, method, request, kSandboxTimeout));
    }
    return {};
}

base::Status link_default_runtime() {
    TRY_VOID(base::make_directories(std::filesystem::path(kDefaultRuntime).parent_path(), 0711));
    if (::symlink(kOwnRuntime, kDefaultRuntime) == 0 || errno == EEXIST) return {};
    return base::errno_error(errno, kDefaultRuntime);
}

void unlink_default_runtime() {
    const std::filesystem::path link = kDefaultRuntime;
    if (std::error_code ignored; read_symlink(link, ignored) != kOwnRuntime) return;
    ::unlink(link.c_str());
    for (const char* name : {"runc/k8s.io", "runc", "s", ""})
        ::rmdir((link.parent_path() / name).c_str());
}

base::Status ImageImporter::import_missing(const WorkerView& view) {
    if (view.config.runtime().find("containerd") == std::string::npos) return {};
    const auto now = std::chrono::steady_clock::now();
    const bool has_list = listed_ == base::SteadyTime() || now > listed_ + std::chrono::minutes(1);
    TRY(const std::string list, has_list ? run_tool(images_command(view, "list", "--quiet")) : "");
    if (has_list) listed_ = now;
    const auto is_missing = [present = "\n" + list + "\n"](const std::string& name) {
        return present.find("\n" + name + "\n") == present.npos &&
               present.find("/" + name + "\n") == present.npos;
    };
    const std::string record = worker_file("containerd/imported");
    const std::string before = base::read_file(record).value_or("");
    std::string imported;
    base::Status out;
    std::vector<std::string> directories = package_directories();
    directories.emplace_back(kWorkerState);
    for (const std::string& directory : directories)
        for (const auto& file : entries_of(directory + "/images")) {
            if (reader_of(file).empty()) continue;
            const std::string stamp = stamp_of(file);
            bool is_imported = before.find(stamp) != before.npos;
            if (is_imported && has_list) {
                if (!names_.contains(stamp)) names_[stamp] = image_names_in(file);
                is_imported = std::ranges::none_of(names_[stamp], is_missing);
            }
            const auto done = is_imported ? base::Status() : import_archive(view, file);
            if (done)
                imported += stamp;
            else
                out = done;
        }
    TRY_VOID(update_file(record, imported));
    return out;
}

}  // namespace tools
