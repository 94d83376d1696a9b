#include "kvstore/backup/bolt_file.h"

#include <fmt/format.h>
#include <sys/mman.h>

#include <algorithm>
#include <optional>

#include "base/bytes.h"
#include "base/sha256.h"
#include "kvstore/backup/bolt_format.h"

namespace kvstore {
namespace {

using namespace bolt;

constexpr std::size_t kMinPage = 512;
constexpr std::size_t kMaxPage = 1 << 20;
constexpr int kMaxDepth = 64;
constexpr std::size_t kBlock = 512;

struct Meta {
    std::uint32_t page_size = 0;
    std::uint64_t root = 0;
    std::uint64_t high_water = 0;
    std::uint64_t txid = 0;
};

// Nothing when it is none, or is damaged.
std::optional<Meta> parse_meta(std::string_view bytes) {
    if (bytes.size() < kPageHeader + kHeadBytes) return std::nullopt;
    bytes = bytes.substr(kPageHeader, kHeadBytes);
    const char* p = bytes.data();
    if (base::load_le<std::uint32_t>(p) != kMagic ||
        base::load_le<std::uint32_t>(p + 4) != kVersion ||
        base::load_le<std::uint64_t>(p + kHeadChecked) != fnv1a(bytes.substr(0, kHeadChecked)))
        return std::nullopt;
    Meta out;
    out.page_size = base::load_le<std::uint32_t>(p + 8);
    out.root = base::load_le<std::uint64_t>(p + 16);
    out.high_water = base::load_le<std::uint64_t>(p + 40);
    out.txid = base::load_le<std::uint64_t>(p + 48);
    if (out.page_size < kMinPage || out.page_size > kMaxPage ||
        (out.page_size & (out.page_size - 1)) != 0)
        return std::nullopt;
    return out;
}

}  // namespace

// One walk over a bucket's tree: what is done with the entries, and how many pages it may still
// touch (a damaged file may have a circle).
struct BoltFile::Walk {
    std::function<base::Status(std::uint32_t flags, std::string_view key, std::string_view value)>
        visit;
    std::uint64_t pages_left = 0;
};

base::Error BoltFile::damaged(std::string_view what) const {
    return base::data_loss(fmt::format("{}: the bbolt database is corrupt: {}", path_, what));
}

base::Result<std::unique_ptr<BoltFile>> BoltFile::open(const std::string& path,
                                                       Checksum checksum) {
    std::unique_ptr<BoltFile> out(new BoltFile(path));
    TRY(out->mapping_, base::Mapping::open(path));
    out->data_ = out->mapping_.bytes();
    if (out->data_.size() < 2 * kMinPage)
        return base::data_loss(path + ": the file is too short to be a bbolt database");
    if (checksum == Checksum::kCheck) TRY_VOID(out->check_digest());
    TRY_VOID(out->read_head());
    return out;
}

// The pages stay in the kernel's cache, and are mapped again if a view needs them.
void BoltFile::note_read(std::size_t bytes) const {
    constexpr std::size_t kMaxResidentBytes = 32 << 20;
    resident_bytes_ += bytes;
    if (resident_bytes_ < kMaxResidentBytes) return;
    resident_bytes_ = 0;
    (void)::madvise(const_cast<char*>(data_.data()), data_.size(), MADV_DONTNEED);
}

base::Status BoltFile::check_digest() {
    const std::size_t digest = data_.size() % kBlock == base::kSha256Bytes ? base::kSha256Bytes : 0;
    data_.remove_suffix(digest);
    base::Sha256 sha;
    constexpr std::size_t kPart = 1 << 20;
    for (std::size_t at = 0; at < data_.size(); at += kPart) {
        sha.add(data_.substr(at, kPart));
        note_read(kPart);
    }
    sha256_ = sha.finish();
    if (has_checksum() && sha256_ != mapping_.bytes().substr(data_.size()))
        return base::data_loss(path_ + ": corrupt snapshot: the SHA-256 checksum does not match");
    return {};
}

base::Status BoltFile::read_head() {
    // The second head stands where the first one's page ends: if that one is damaged, at any size
    // of a page.
    std::optional<Meta> best = parse_meta(data_);
    for (std::size_t at = kMinPage; at <= kMaxPage && at < data_.size(); at *= 2) {
        const auto other = parse_meta(data_.substr(at));
        if (other && other->page_size == at && (!best || other->txid > best->txid)) best = other;
    }
    if (!best)
        return base::data_loss(path_ + ": not a bbolt database: both meta pages are invalid");
    page_size_ = best->page_size;
    root_ = best->root;
    high_water_ = best->high_water;
    if (high_water_ > data_.size() / page_size_) return damaged("the file is truncated");
    return {};
}

base::Result<std::string_view> BoltFile::page(std::uint64_t id) const {
    if (id >= high_water_) return damaged(fmt::format("page {} does not exist", id));
    const std::string_view rest = data_.substr(id * page_size_);
    if (base::load_le<std::uint64_t>(rest.data()) != id)
        return damaged(fmt::format("page {} has the wrong ID in its header", id));
    const std::uint64_t pages = std::uint64_t{base::load_le<std::uint32_t>(rest.data() + 12)} + 1;
    if (pages > high_water_ - id)
        return damaged(fmt::format("page {} extends past the end of the file", id));
    note_read(pages * page_size_);
    return rest.substr(0, pages * page_size_);
}

base::Status BoltFile::walk(Walk* walk, std::string_view page_bytes, int depth) const {
    if (depth > kMaxDepth || walk->pages_left-- == 0) return damaged("its pages form a cycle");
    if (page_bytes.size() < kPageHeader) return damaged("a page has no header");
    const auto flags = base::load_le<std::uint16_t>(page_bytes.data() + 8);
    const auto count = base::load_le<std::uint16_t>(page_bytes.data() + 10);
    const bool branch = (flags & kBranchPage) != 0;
    if (branch == ((flags & kLeafPage) != 0)) return damaged("a page is neither branch nor leaf");
    if (kPageHeader + std::size_t{count} * kElement > page_bytes.size())
        return damaged("a page's element count exceeds its size");
    for (std::size_t i = 0; i < count; ++i) {
        const std::string_view element = page_bytes.substr(kPageHeader + i * kElement);
        const char* p = element.data();
        if (branch) {
            TRY(const std::string_view child, page(base::load_le<std::uint64_t>(p + 8)));
            TRY_VOID(this->walk(walk, child, depth + 1));
            continue;
        }
        const std::uint64_t at = base::load_le<std::uint32_t>(p + 4);
        const std::uint64_t key_size = base::load_le<std::uint32_t>(p + 8);
        const std::uint64_t value_size = base::load_le<std::uint32_t>(p + 12);
        if (at + key_size + value_size > element.size())
            return damaged("an entry extends past the end of its page");
        TRY_VOID(walk->visit(base::load_le<std::uint32_t>(p), element.substr(at, key_size),
                             element.substr(at + key_size, value_size)));
    }
    return {};
}

base::Status BoltFile::for_each_bucket(const Visit& visit) const {
    Walk top;
    top.pages_left = high_water_;
    top.visit = [&](std::uint32_t flags, std::string_view key, std::string_view value) {
        return (flags & kBucketElement) != 0 ? visit(key, value) : base::Status();
    };
    TRY(const std::string_view root, page(root_));
    return walk(&top, root, 0);
}

base::Result<std::vector<std::string>> BoltFile::buckets() const {
    std::vector<std::string> out;
    TRY_VOID(for_each_bucket([&](std::string_view name, std::string_view /*value*/) {
        out.emplace_back(name);
        return base::Status();
    }));
    return out;
}

base::Status BoltFile::for_each(std::string_view bucket, const Visit& visit) const {
    std::string_view found;
    TRY_VOID(for_each_bucket([&](std::string_view name, std::string_view value) {
        if (name == bucket) found = value;
        return base::Status();
    }));
    if (found.data() == nullptr) return {};
    if (found.size() < kBucketHeader) return damaged("a bucket has no header");
    Walk entries;
    entries.pages_left = high_water_ + 1;
    entries.visit = [&](std::uint32_t flags, std::string_view key, std::string_view value) {
        return (flags & kBucketElement) != 0 ? base::Status() : visit(key, value);
    };
    const auto at = base::load_le<std::uint64_t>(found.data());
    if (at == 0) return walk(&entries, found.substr(kBucketHeader), 0);
    TRY(const std::string_view first, page(at));
    return walk(&entries, first, 0);
}

}  // namespace kvstore
