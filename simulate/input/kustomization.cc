#include "simulate/input/kustomization.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/json.h"
#include "api/codec/yaml_file.h"
#include "base/file.h"
#include "base/program.h"
#include "simulate/input/input.h"

namespace simulate {
namespace {

namespace fs = std::filesystem;

constexpr const char* kFileNames[] = {"kustomization.yaml", "kustomization.yml", "Kustomization"};

// Empty unless it does nothing but list existing files.
std::vector<fs::path> listed_files(const json::value& kustomization, const fs::path& directory) {
    std::vector<fs::path> out;
    if (!kustomization.is_object()) return out;
    for (const auto& [key, field] : kustomization.get_object()) {
        if (key == "apiVersion" || key == "kind" || field.is_null()) continue;
        if (key != "resources" || !field.is_array()) return {};
        for (const auto& item : field.get_array())
            if (std::error_code ec;
                !fs::is_regular_file(out.emplace_back(directory / api::string_at(item, "")), ec))
                return {};
    }
    return out;
}

base::Result<ManifestText> run_kustomize(const fs::path& file) {
    std::error_code ec;
    // A relative path could be taken for a flag, or for the address of a repository.
    const std::string directory = fs::absolute(file, ec).parent_path();
    for (const auto& [program, verb] :
         {std::pair("kubectl", "kustomize"), {"kustomize", "build"}}) {
        auto ran = base::run_program({.command = {program, verb, directory}});
        if (!ran && ran.error().code == base::Code::kNotFound) continue;
        const std::string origin = fmt::format("{}: {} {}", file.string(), program, verb);
        if (!ran) return ran.error().with_context(origin);
        if (!ran->exit.is_success()) return base::invalid_argument(origin + " " + ran->exit.text());
        if (ran->output.empty()) return base::invalid_argument(origin + " printed no objects");
        return ManifestText{origin, std::move(ran->output)};
    }
    return base::invalid_argument(
        file.string() +
        ": is more than a list of existing files, so it needs kubectl kustomize, but neither "
        "kubectl nor kustomize is in PATH");
}

}  // namespace

bool is_kustomization(const fs::path& file) {
    return std::ranges::count(kFileNames, file.filename().string()) > 0;
}

std::optional<fs::path> find_kustomization(const fs::path& path) {
    std::error_code ec;
    if (is_kustomization(path) && fs::is_regular_file(path, ec)) return path;
    for (const char* name : kFileNames)
        if (path != "-" && fs::is_regular_file(path / name, ec)) return path / name;
    return std::nullopt;
}

base::Result<std::vector<ManifestText>> render_kustomization(const fs::path& file) {
    TRY(const std::string text, base::read_file(file));
    TRY(const auto kustomization, api::read_yaml_file(text, file.string()));
    std::vector<ManifestText> out;
    for (const fs::path& listed : listed_files(kustomization.root, file.parent_path())) {
        TRY(std::string manifests, base::read_file(listed));
        out.push_back({listed, std::move(manifests)});
    }
    if (!out.empty()) return out;
    TRY(out.emplace_back(), run_kustomize(file));
    return out;
}

}  // namespace simulate
