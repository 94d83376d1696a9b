// Linked into static programs only. It keeps their libraries from loading the host's plugins, which
// belong to another libc, and supplies the time zones that the host lacks.

#include <absl/time/internal/cctz/include/cctz/zone_info_source.h>
#include <nss.h>
#include <openssl/crypto.h>

#include <string_view>

namespace base {

// In TZif format, or empty for an unknown name. tools/gen/time_zones.py generates it.
std::string_view embedded_time_zone(std::string_view name);

namespace {

using absl::time_internal::cctz::ZoneInfoSource;

[[gnu::constructor]] void disable_plugins() {
    // These two are part of glibc, whatever else /etc/nsswitch.conf names.
    __nss_configure_lookup("hosts", "files dns");
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

class EmbeddedZone final : public ZoneInfoSource {
  public:
    explicit EmbeddedZone(std::string_view data) : rest_(data) {}

    std::size_t Read(void* out, std::size_t size) override {
        const std::size_t copied = rest_.copy(static_cast<char*>(out), size);
        rest_.remove_prefix(copied);
        return copied;
    }
    int Skip(std::size_t size) override {
        if (size > rest_.size()) return -1;
        rest_.remove_prefix(size);
        return 0;
    }

  private:
    std::string_view rest_;
};

// The host's copy comes first, because it gets updates.
std::unique_ptr<ZoneInfoSource> open_zone(
    const std::string& name,
    const std::function<std::unique_ptr<ZoneInfoSource>(const std::string&)>& open_file) {
    if (auto file = open_file(name)) return file;
    const std::string_view data = embedded_time_zone(name);
    return data.empty() ? nullptr : std::make_unique<EmbeddedZone>(data);
}

}  // namespace
}  // namespace base

absl::time_internal::cctz_extension::ZoneInfoSourceFactory
    absl::time_internal::cctz_extension::zone_info_source_factory = base::open_zone;
