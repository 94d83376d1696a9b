// A support bundle as tar, gzip or ZIP: it is read or rejected, and no path leaves the archive.

#include <filesystem>
#include <fstream>
#include <numeric>

#include "base/bytes.h"
#include "base/check.h"
#include "net/gzip.h"
#include "simulate/input/archive.h"
#include "test/fuzz/target.h"

namespace fuzz {
namespace {

constexpr std::size_t kBlock = 512;
constexpr std::string_view kContent = "kind: Pod\n";

// Gives each block that looks like a tar header its checksum, so that mutations reach the parser.
std::string with_checksums(std::string tar) {
    for (std::size_t at = 0; at + kBlock <= tar.size(); at += kBlock) {
        if (tar[at + 257] != 'u') continue;
        tar.replace(at + 148, 8, 8, ' ');
        const auto add = [](unsigned sum, unsigned char c) { return sum + c; };
        const char* block = tar.data() + at;
        tar.replace(at + 148, 6,
                    fmt::format("{:06o}", std::accumulate(block, block + kBlock, 0U, add)));
    }
    return tar;
}

std::string tar_member(char type, std::string_view content) {
    std::string out = "dump/a.yaml";
    out.resize(kBlock);
    out.replace(124, 11, fmt::format("{:011o}", content.size()));
    out[156] = type;
    out.replace(257, 5, "ustar");
    return out.append(content).append(-content.size() % kBlock, '\0');
}

// One stored block of deflate.
std::string deflated(std::string_view bytes) {
    std::string out = "\1";
    base::append_le(&out, static_cast<std::uint16_t>(bytes.size()));
    base::append_le(&out, static_cast<std::uint16_t>(~bytes.size()));
    return out.append(bytes);
}

std::string le32(std::size_t number) {
    std::string out;
    base::append_le(&out, static_cast<std::uint32_t>(number));
    return out;
}

std::string zip(char method, const std::string& packed) {
    const std::string name = "dump/a.yaml";
    const std::string fields = le32(20) + method + std::string(5, '\0') +
                               le32(net::Gzip::checksum(kContent)) + le32(packed.size()) +
                               le32(kContent.size()) + le32(name.size());
    const std::string local = "PK\3\4" + fields + name + packed;
    const std::string central = "PK\1\2\24\3" + fields + std::string(14, '\0') + name;
    return local + central + "PK\5\6" + le32(0) + le32(0x10001) + le32(central.size()) +
           le32(local.size()) + std::string(2, '\0');
}

// The contents of its YAML files.
std::string unpacked(const std::string& bytes) {
    static const Scratch file("archive");
    std::ofstream(file.path(), std::ios::binary | std::ios::trunc) << bytes;
    std::string out;
    const auto wants = [](const std::string& name) {
        for (const auto& part : std::filesystem::path(name))
            CHECK(part != ".." && part != "/");
        return name.ends_with(".yaml");
    };
    const auto read = [&](const std::string&, const std::string& content) {
        out += content;
        return base::Status();
    };
    return simulate::unpack(file.path(), {wants, read}) ? out : "";
}

}  // namespace

void run(std::string_view input) {
    (void)unpacked(with_checksums(std::string(input)));
}

std::vector<std::string> seeds() {
    const std::string tar = with_checksums(tar_member('0', kContent)) + std::string(kBlock, '\0');
    std::vector<std::string> out{tar,
                                 tar_member('L', "long/name.yaml") + tar,
                                 tar_member('x', "17 path=x/b.yaml\n") + tar,
                                 std::string(net::Gzip::kHeader) + deflated(tar) +
                                     le32(net::Gzip::checksum(tar)) + le32(tar.size()),
                                 zip(0, std::string(kContent)),
                                 zip(8, deflated(kContent))};
    for (const std::string& seed : out)
        CHECK(unpacked(with_checksums(seed)) == kContent);
    return out;
}

}  // namespace fuzz
