#include "simulate/input/archive.h"

#include <re2/re2.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <boost/endian/conversion.hpp>
#include <charconv>
#include <filesystem>
#include <memory>
#include <numeric>
#include <utility>

#include "base/file.h"
#include "base/program.h"
#include "net/gzip.h"

namespace simulate {
namespace {

constexpr std::size_t kMaxKeptBytes = std::size_t{2} << 30;
constexpr std::size_t kMaxUnpackedBytes = std::size_t{64} << 30;
constexpr std::size_t kMaxMembers = 1'000'000;
constexpr std::size_t kMaxPathBytes = 4096;
constexpr std::size_t kTarBlock = 512;
constexpr std::size_t kReadBytes = 1 << 20;

base::Error corrupt() {
    return base::invalid_argument("is truncated or corrupt");
}

base::Error too_large() {
    return base::invalid_argument("has more than 2 GiB of JSON and YAML; unpack it first");
}

std::optional<std::size_t> octal(std::string_view field) {
    field.remove_prefix(std::min(field.find_first_not_of(' '), field.size()));
    std::size_t out = 0;
    if (std::from_chars(field.begin(), field.end(), out, 8).ec != std::errc()) return {};
    return out;
}

// The checksum counts its own field as spaces.
bool is_tar_header(std::string block) {
    if (block.size() != kTarBlock || block.find('\0') == std::string::npos) return false;
    const auto checksum = octal(block.substr(148, 8));
    block.replace(148, 8, 8, ' ');
    return checksum == std::accumulate(block.begin(), block.end(), std::size_t{0},
                                       [](std::size_t sum, unsigned char c) { return sum + c; });
}

std::string until_nul(std::string_view field) {
    return std::string(field.substr(0, field.find('\0')));
}

// The program that decompresses what begins with these bytes; null if none is needed.
const char* decompressor_of(std::string_view bytes) {
    if (bytes.starts_with("\3757zXZ")) return "xz";
    if (bytes.starts_with("\x28\xb5\x2f\xfd")) return "zstd";
    return bytes.starts_with("BZh") ? "bzip2" : nullptr;
}

class Unpacker {
  public:
    Unpacker(gzFile file, const ArchiveVisitor& visitor) : file_(file), visitor_(visitor) {}

    base::Result<std::optional<std::string>> run(bool is_decompressed) {
        std::string content;
        TRY_VOID(read(kTarBlock, &content));
        if (is_tar_header(content)) {
            TRY_VOID(read_tar(std::move(content)));
            return std::optional<std::string>();
        }
        if (const char* program = decompressor_of(content))
            return base::invalid_argument(std::string("decompress it first, with ") + program);
        const std::size_t limit =
            is_decompressed || gzdirect(file_) == 0 ? kMaxKeptBytes : SIZE_MAX;
        TRY(const bool reached_limit, read(limit, &content));
        if (reached_limit) return too_large();
        if (!content.starts_with("PK\3\4")) return std::optional(std::move(content));
        TRY_VOID(read_zip(content));
        return std::optional<std::string>();
    }

  private:
    // Appends up to `bytes` to `out`, which may be null. False if the file ends before that.
    base::Result<bool> read(std::size_t bytes, std::string* out) {
        std::string piece(std::min(bytes, kReadBytes), '\0');
        while (bytes > 0) {
            const int got =
                gzread(file_, piece.data(), static_cast<unsigned>(std::min(bytes, kReadBytes)));
            int error = Z_OK;
            gzerror(file_, &error);
            if (error == Z_ERRNO) return base::errno_error(errno, "read");
            if (error != Z_OK) return corrupt();
            if (got == 0) return false;
            bytes -= got;
            unpacked_ += got;
            if (unpacked_ > kMaxUnpackedBytes)
                return base::invalid_argument("unpacks to more than 64 GiB");
            if (out != nullptr) out->append(piece, 0, got);
        }
        return true;
    }

    base::Status read_exactly(std::size_t bytes, std::string* out) {
        TRY(const bool is_whole, read(bytes, out));
        return is_whole ? base::Status() : corrupt();
    }

    base::Result<bool> admit(const std::string& name, std::size_t size) {
        if (++members_ > kMaxMembers) return base::invalid_argument("has over a million files");
        if (name.size() > kMaxPathBytes)
            return base::invalid_argument("has a path of more than 4096 bytes");
        if (name.starts_with('/') || ("/" + name + "/").find("/../") != std::string::npos)
            return base::invalid_argument(name + ": this path leaves the archive");
        if (!visitor_.wants(name)) return false;
        kept_ += size;
        if (kept_ > kMaxKeptBytes) return too_large();
        return true;
    }

    // POSIX ustar and pax, and GNU's long names.
    base::Status read_tar(std::string header) {
        static const RE2 kPaxPath(R"((?m)^\d+ path=(.*)$)", RE2::Latin1);
        std::string long_name;
        while (header != std::string(kTarBlock, '\0')) {
            const auto size = octal(header.substr(124, 12));
            const char type = header[156];
            const bool describes_next = type == 'L' || type == 'x';
            if (!is_tar_header(header) || !size || (describes_next && *size > kReadBytes))
                return corrupt();
            std::string name = until_nul(header.substr(0, 100));
            if (until_nul(header.substr(257)) == "ustar" && header[345] != '\0')
                name = until_nul(header.substr(345, 155)) + "/" + name;
            if (!long_name.empty()) name = std::exchange(long_name, {});
            bool is_wanted = false;
            if (type == '0' || type == '\0') {
                TRY(is_wanted, admit(name, *size));
            }
            std::string content;
            TRY_VOID(read_exactly(*size, is_wanted || describes_next ? &content : nullptr));
            TRY_VOID(read_exactly(-*size % kTarBlock, nullptr));
            if (type == 'L') long_name = until_nul(content);
            if (type == 'x') RE2::PartialMatch(content, kPaxPath, &long_name);
            if (is_wanted) TRY_VOID(visitor_.read(name, std::move(content)));
            header.clear();
            TRY_VOID(read_exactly(kTarBlock, &header));
        }
        // gzip's checksum comes last.
        TRY_VOID(read(SIZE_MAX, nullptr));
        return {};
    }

    // PKWARE's APPNOTE, sections 4.3.7, 4.3.12 and 4.3.16.
    base::Status read_zip(std::string_view zip) {
        const auto slice = [&](std::size_t at, std::size_t bytes) {
            return std::string(zip.substr(std::min(at, zip.size()), bytes));
        };
        const auto number = [&](std::size_t at, std::size_t bytes) -> std::size_t {
            unsigned char field[4] = {};
            std::ranges::copy(slice(at, bytes), field);
            return boost::endian::load_little_u32(field);
        };
        auto unsupported = base::invalid_argument(
            "uses ZIP64, encryption or a method other than deflate; unpack it first");
        const std::size_t end = zip.rfind("PK\5\6");
        if (end == std::string_view::npos || end + 22 > zip.size()) return corrupt();
        std::size_t next = number(end + 16, 4);
        if (next == UINT32_MAX || number(end + 10, 2) == UINT16_MAX) return unsupported;
        for (std::size_t left = number(end + 10, 2); left > 0; --left) {
            const std::size_t at = next;
            if (slice(at, 4) != "PK\1\2") return corrupt();
            next += 46 + number(at + 28, 2) + number(at + 30, 2) + number(at + 32, 2);
            std::string name = slice(at + 46, number(at + 28, 2));
            std::ranges::replace(name, '\\', '/');
            const std::size_t packed = number(at + 20, 4);
            const std::size_t size = number(at + 24, 4);
            if (name.ends_with('/')) continue;
            TRY(const bool is_wanted, admit(name, std::max(size, packed)));
            if (!is_wanted) continue;
            const std::size_t method = number(at + 10, 2);
            if ((method != 0 && method != Z_DEFLATED) || (number(at + 8, 2) & 1) != 0)
                return unsupported;
            const std::size_t local = number(at + 42, 4);
            base::Result<std::string> content =
                slice(local + 30 + number(local + 26, 2) + number(local + 28, 2), packed);
            // A gzip stream is the same data, followed by its checksum and size.
            if (method == Z_DEFLATED)
                content = net::gunzip(std::string(net::Gzip::kHeader) + *content +
                                          slice(at + 16, 4) + slice(at + 24, 4),
                                      size);
            if (!content || net::Gzip::checksum(*content) != number(at + 16, 4)) return corrupt();
            TRY_VOID(visitor_.read(name, std::move(*content)));
        }
        return {};
    }

    gzFile file_;
    const ArchiveVisitor& visitor_;
    std::size_t members_ = 0;
    std::size_t kept_ = 0;
    std::size_t unpacked_ = 0;
};

base::Result<std::optional<std::string>> open_and_unpack(const std::string& path,
                                                         const ArchiveVisitor& visitor) {
    std::unique_ptr<base::Program> filter;
    if (std::error_code ec; std::filesystem::is_regular_file(path, ec))
        if (const auto file = base::Mapping::open(path); file && decompressor_of(file->bytes())) {
            TRY(filter, base::Program::start(
                            {.command = {decompressor_of(file->bytes()), "-dc"}, .input = path}));
        }
    // zlib passes a file through if it is not compressed.
    const std::unique_ptr<gzFile_s, decltype(&gzclose)> file(
        filter || path == "-" ? gzdopen(::dup(filter ? filter->output() : STDIN_FILENO), "rb")
                              : gzopen(path.c_str(), "rbe"),
        gzclose);
    if (file == nullptr) return base::errno_error(errno, "open");
    TRY(auto out, Unpacker(file.get(), visitor).run(filter != nullptr));
    if (filter) TRY_VOID(filter->wait());
    return out;
}

}  // namespace

base::Result<std::optional<std::string>> unpack(const std::string& path,
                                                const ArchiveVisitor& visitor) {
    auto out = open_and_unpack(path, visitor);
    if (!out) return out.error().with_context(path == "-" ? "standard input" : path);
    return out;
}

}  // namespace simulate
