#pragma once
// Fills a preallocated file from its beginning, without the page cache (O_DIRECT). A log is rarely
// read, so its pages would only cost their allocation, and a search for the dirty ones at each
// sync. Where the file system refuses that, the same writes go through the page cache.
//
// It writes whole blocks, padded with zeros, and so writes the last block again until it is full.
// It makes nothing durable: any descriptor of the file can sync it. One thread at a time.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>

namespace raft {

class DirectAppender {
  public:
    // The padding grows a file whose size is not a multiple of it.
    static constexpr std::size_t kBlockBytes = 4096;

    // Null, with errno set, if the file cannot be opened.
    static std::unique_ptr<DirectAppender> open(const std::string& path);
    ~DirectAppender();
    DirectAppender(const DirectAppender&) = delete;
    DirectAppender& operator=(const DirectAppender&) = delete;

    // Whether the next writes leave their bytes in the page cache. At first they do not.
    void use_page_cache(bool wanted);
    // The offset at which the next bytes go.
    std::uint64_t end() const { return buffer_at_ + used_; }
    // Both return false, with errno set, if a write fails. The appender is then of no more use.
    // The file has the appended bytes after the next flush(), at the latest.
    bool append(std::string_view bytes);
    bool flush();

  private:
    static constexpr std::size_t kBufferBytes = 1 << 20;

    explicit DirectAppender(int fd) : fd_(fd) {}

    const int fd_;
    const std::unique_ptr<char, decltype(&std::free)> buffer_{
        static_cast<char*>(std::aligned_alloc(kBlockBytes, kBufferBytes)), &std::free};
    std::uint64_t buffer_at_ = 0;
    std::size_t used_ = 0;
    bool is_flushed_ = true;
    bool wants_page_cache_ = true;
};

}  // namespace raft
