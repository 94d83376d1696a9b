#include "hosts/supervisor/role_channel.h"

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <cerrno>
#include <csignal>

#include "api/client/diagnostics/status_json.h"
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
    channel->conditions_.emplace([page = channel->page_, last = base::ProcessStatus()]() mutable {
        // While the role is writing, the previous status stays.
        if (const auto text = page->status.read(); text && !text->empty())
            last = api::parse_status_json(*text).value_or(last);
        return last.conditions;
    });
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

void RoleChannel::publish_status() {
    page_->status.write(boost::json::serialize(api::status_json(base::process_status())));
}

void RoleChannel::SharedText::write(std::string_view text) {
    if (text.size() > sizeof bytes) text = {};
    ++version;
    size = text.copy(bytes, text.size());
    ++version;
}

std::optional<std::string> RoleChannel::SharedText::read() {
    const std::uint64_t before = version;
    std::string text(bytes, std::min(size.load(), sizeof bytes));
    // A read-modify-write, so that the copy is ordered before it.
    if (before % 2 != 0 || version.fetch_add(0) != before) return std::nullopt;
    return text;
}

RoleChannel::~RoleChannel() {
    conditions_.reset();
    ::munmap(page_, sizeof(Page));
    ::close(fd_);
}

}  // namespace tools
