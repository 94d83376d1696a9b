#include "hosts/supervisor/role_channel.h"

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>

#include "base/check.h"
#include "base/quarantine.h"

namespace tools {

base::Result<std::unique_ptr<RoleChannel>> RoleChannel::map(int fd) {
    void* memory = ::mmap(nullptr, sizeof(Page), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory != MAP_FAILED)
        return std::unique_ptr<RoleChannel>(new RoleChannel(fd, static_cast<Page*>(memory)));
    auto error = base::errno_error(errno, "mmap");
    ::close(fd);
    return error;
}

base::Result<std::unique_ptr<RoleChannel>> RoleChannel::create(
    const RoleAccess& access, const std::vector<std::string>& quarantined, std::string_view uuid) {
    CHECK(uuid.size() == base::kUuidChars);
    CHECK(quarantined.size() <= kMaxQuarantined);
    CHECK(access.secret.size() == kRoleSecretChars);
    const int fd = ::memfd_create("coxswain-role", MFD_CLOEXEC);
    if (fd < 0) return base::errno_error(errno, "memfd_create");
    TRY(auto channel, map(fd));
    if (::ftruncate(fd, sizeof(Page)) != 0) return base::errno_error(errno, "ftruncate");
    channel->page_->supervisor_pid = ::getpid();
    channel->page_->port = access.port;
    access.secret.copy(channel->page_->secret, kRoleSecretChars);
    uuid.copy(channel->page_->uuid, base::kUuidChars);
    for (std::size_t i = 0; i < quarantined.size(); ++i)
        channel->page_->quarantined[i].assign({quarantined[i]});
    return channel;
}

base::Result<std::unique_ptr<RoleChannel>> RoleChannel::inherit() {
    base::Error unsupervised(base::Code::kFailedPrecondition,
                             "this command is internal: only coxswain server runs it");
    struct stat file {};
    if (::fstat(kInheritedFd, &file) != 0 || file.st_size != sizeof(Page)) return unsupervised;
    TRY(auto channel, map(kInheritedFd));
    // In this order, so that a supervisor that has just ended is noticed.
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != channel->page_->supervisor_pid) return unsupervised;
    for (const base::ActivityRecord& record : channel->page_->quarantined)
        if (record.size > 0) base::g_quarantined_activities.emplace(record.text());
    return channel;
}

void RoleChannel::publish_metrics(std::string_view text) {
    if (text.size() > sizeof page_->metrics) text = {};
    ++page_->metrics_version;
    page_->metrics_size = text.copy(page_->metrics, text.size());
    ++page_->metrics_version;
}

std::optional<std::string> RoleChannel::published_metrics() const {
    const std::uint64_t version = page_->metrics_version;
    std::string text(page_->metrics, std::min(page_->metrics_size.load(), sizeof page_->metrics));
    // A read-modify-write, so that the copy is ordered before it.
    if (version % 2 != 0 || page_->metrics_version.fetch_add(0) != version) return std::nullopt;
    return text;
}

RoleChannel::~RoleChannel() {
    ::munmap(page_, sizeof(Page));
    ::close(fd_);
}

}  // namespace tools
