#include "raft/wal/direct_appender.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace raft {

std::unique_ptr<DirectAppender> DirectAppender::open(const std::string& path) {
    const int fd = ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
    if (fd < 0) return nullptr;
    std::unique_ptr<DirectAppender> out(new DirectAppender(fd));
    out->use_page_cache(false);
    return out;
}

void DirectAppender::use_page_cache(bool wanted) {
    if (std::exchange(wants_page_cache_, wanted) != wanted)
        (void)::fcntl(fd_, F_SETFL, wanted ? 0 : O_DIRECT);
}

DirectAppender::~DirectAppender() {
    ::close(fd_);
}

bool DirectAppender::append(std::string_view bytes) {
    while (!bytes.empty()) {
        const std::size_t copied = bytes.copy(buffer_.get() + used_, kBufferBytes - used_);
        bytes.remove_prefix(copied);
        used_ += copied;
        is_flushed_ = false;
        if (used_ == kBufferBytes && !flush()) return false;
    }
    return true;
}

bool DirectAppender::flush() {
    if (is_flushed_) return true;
    char* const buffer = buffer_.get();
    const std::size_t rest = used_ % kBlockBytes;
    const std::size_t padded = rest == 0 ? used_ : used_ - rest + kBlockBytes;
    std::memset(buffer + used_, 0, padded - used_);
    for (std::size_t done = 0; done < padded;) {
        const ssize_t n =
            ::pwrite(fd_, buffer + done, padded - done, static_cast<off_t>(buffer_at_ + done));
        if (n >= 0) {
            done += static_cast<std::size_t>(n);
        } else if (errno == EINVAL && (::fcntl(fd_, F_GETFL) & O_DIRECT) != 0) {
            // The device's blocks are larger than ours.
            if (::fcntl(fd_, F_SETFL, 0) != 0) return false;
        } else if (errno != EINTR) {
            return false;
        }
    }
    std::memmove(buffer, buffer + used_ - rest, rest);
    buffer_at_ += used_ - rest;
    used_ = rest;
    is_flushed_ = true;
    return true;
}

}  // namespace raft
