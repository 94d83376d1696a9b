#include "apiserver/audit/log_file.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <re2/re2.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <set>

#include "api/util.h"
#include "base/file.h"
#include "base/log.h"
#include "base/loop.h"
#include "net/gzip.h"

namespace apiserver::audit {
namespace {

namespace fs = std::filesystem;
using Moment = std::chrono::sys_time<std::chrono::milliseconds>;

// They sort by time.
fs::path backup_of(const fs::path& log, Moment at) {
    const auto ms = std::max<std::int64_t>(0, at.time_since_epoch().count());
    return log.parent_path() / fmt::format("{}-{:%Y-%m-%dT%H-%M-%S}.{:03}{}", log.stem().string(),
                                           fmt::gmtime(ms / 1000), ms % 1000,
                                           log.extension().string());
}

// Without the suffix of those that are compressed.
std::set<fs::path> backups_of(const fs::path& log) {
    const RE2 name("(" + RE2::QuoteMeta(log.stem().string()) + R"(-[\d-]{10}T[\d-]{8}\.\d{3})" +
                   RE2::QuoteMeta(log.extension().string()) + R"()(?:\.gz)?)");
    std::set<fs::path> out;
    std::error_code ec;
    for (fs::directory_iterator it(log.parent_path(), ec), end; it != end; it.increment(ec))
        if (std::string plain; RE2::FullMatch(it->path().filename().string(), name, &plain))
            out.insert(log.parent_path() / plain);
    return out;
}

// Replaces the file with PATH.gz, which it holds in memory meanwhile. Does nothing once `stop` is
// set.
base::Status compress_backup(const std::string& path, const std::atomic<bool>& stop) {
    std::ifstream file(path, std::ios::binary);
    std::string out(net::Gzip::kHeader), buffer(1 << 20, '\0');
    net::Gzip gzip;
    while (file.read(buffer.data(), std::ssize(buffer)).gcount() > 0) {
        if (stop) return {};
        const std::string_view piece(buffer.data(), std::size_t(file.gcount()));
        gzip.add(net::Gzip::checksum(piece), piece.size());
        out += net::Gzip::compress(piece);
    }
    if (file.bad() || !file.eof()) return base::unavailable("cannot read " + path);
    TRY_VOID(base::write_file_atomic(path + ".gz", out.append(gzip.trailer()), 0600));
    if (::unlink(path.c_str()) == 0) return {};
    if (errno != ENOENT) return base::errno_error(errno, path);
    ::unlink((path + ".gz").c_str());  // a rotation has expired the backup meanwhile
    return {};
}

// False where a crash has cut the last one short.
bool ends_with_line(int fd, off_t size) {
    char last = 0;
    return size <= 0 || ::pread(fd, &last, 1, size - 1) != 1 || last == '\n';
}

}  // namespace

class LogFile::Compressor {
  public:
    ~Compressor() { stop_ = true; }

    // Compresses every backup that needs it. At most one such pass waits.
    void schedule(const std::string& log) {
        if (is_scheduled_.exchange(true)) return;
        thread_.submit([this, log] {
            is_scheduled_ = false;
            std::error_code ec;
            for (const auto& backup : backups_of(fs::absolute(log, ec)))
                if (fs::exists(backup, ec))
                    if (const auto done = compress_backup(backup, stop_); !done)
                        LOG_WARN("audit", "--audit-log-compress: {}", done.error().message);
        });
    }

  private:
    std::atomic<bool> is_scheduled_ = false;
    std::atomic<bool> stop_ = false;
    base::WorkerPool thread_{"audit-gzip", 1};
};

LogFile::LogFile(Options options) : options_(std::move(options)) {
    if (!options_.compress || options_.path == "-") return;
    compressor_ = std::make_shared<Compressor>();
    compressor_->schedule(options_.path);
}

base::Status LogFile::rotate() const {
    std::error_code ec;
    const fs::path log = fs::absolute(options_.path, ec);
    auto backups = backups_of(log);
    Moment now = std::chrono::floor<Moment::duration>(api::wall_now());
    while (!backups.insert(backup_of(log, now)).second)
        ++now;
    fs::rename(log, backup_of(log, now), ec);
    if (ec) return base::unavailable(options_.path + ": " + ec.message());
    const auto oldest = backup_of(log, now - std::chrono::days(options_.max_age_days));
    std::size_t left = backups.size();
    for (const auto& one : backups)
        if ((options_.max_backups > 0 && left-- > options_.max_backups) ||
            (options_.max_age_days > 0 && one < oldest))
            for (const char* suffix : {"", ".gz"})
                fs::remove(one.string() + suffix, ec);
    if (compressor_) compressor_->schedule(options_.path);
    return {};
}

base::Status LogFile::append(std::string_view lines) const {
    const std::string& path = options_.path;
    if (path == "-") return base::write_all(STDOUT_FILENO, lines, "standard output");
    std::error_code ec;
    const std::uint64_t most = std::uint64_t{options_.max_size_mib} << 20;
    const std::uint64_t has = fs::file_size(path, ec);
    if (ec)
        fs::create_directories(fs::path(path).parent_path(), ec);
    else if (most > 0 && has > 0 && has + lines.size() > most)
        TRY_VOID(rotate());

    const int fd = ::open(path.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return base::unavailable(path + ": " + std::generic_category().message(errno));
    const off_t size = ::lseek(fd, 0, SEEK_END);
    auto written = base::write_all(fd, ends_with_line(fd, size) ? "" : "\n", path);
    if (written) written = base::write_all(fd, lines, path);
    if (!written) std::ignore = ::ftruncate(fd, size);
    ::close(fd);
    return written;
}

}  // namespace apiserver::audit
