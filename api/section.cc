#include "api/section.h"

#include <absl/container/btree_set.h>

#include <algorithm>
#include <array>

#include "api/codec/types.h"
#include "api/codec/wire.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/guarded.h"

namespace api {
namespace {

using google::protobuf::Descriptor;

// What a blank has in place of each byte of a text, and all that it keeps of a varint's.
constexpr char kBlankText = '0';
constexpr char kMoreBytes = '\x80';

// The fields that tell replicas and revisions apart. A missing one costs memory, never correctness.
constexpr auto kVaryingFields = std::to_array<std::string_view>({
    "ContainerStatus.containerID",
    "ContainerStateTerminated.containerID",
    "Event.message",
    "Event.reportingInstance",
    "EventSource.host",
    "HostIP.ip",
    "LeaseSpec.holderIdentity",
    "MicroTime.nanos",
    "MicroTime.seconds",
    "NodeAddress.address",
    "NodeSystemInfo.bootID",
    "NodeSystemInfo.machineID",
    "NodeSystemInfo.systemUUID",
    "NodeSelectorRequirement.values",  // a DaemonSet's pod names its node here
    "ObjectMeta.name",
    "ObjectMeta.resourceVersion",
    "ObjectMeta.uid",
    "ObjectReference.name",
    "ObjectReference.resourceVersion",
    "ObjectReference.uid",
    "PersistentVolumeClaimVolumeSource.claimName",
    "PodIP.ip",
    "PodSpec.hostname",
    "PodSpec.nodeName",
    "PodStatus.hostIP",
    "PodStatus.podIP",
    "Time.seconds",
    "Volume.name",  // that of the service account token is random
    "VolumeMount.name",
    "VolumeMountStatus.name",
});

// Where a message type has varying fields.
struct BlankPlan {
    struct Field {
        bool varies = false;
        bool is_field_set = false;
        const BlankPlan* inner = nullptr;
    };
    std::vector<Field> fields;  // by number; empty if it has none
};

const BlankPlan& blank_plan(const Descriptor* type) {
    static codec::PerType<BlankPlan> plans;
    return plans.get(type, [](const Descriptor* d) {
        auto plan = std::make_unique<BlankPlan>();
        if (d->name() == "JSONSchemaProps") return plan;  // the only recursive type
        for (int i = 0; i < d->field_count(); ++i) {
            const auto& f = *d->field(i);
            BlankPlan::Field field{
                .varies =
                    std::ranges::count(kVaryingFields,
                                       std::string(d->name()).append(".").append(f.name())) > 0,
                .is_field_set = d->name() == "FieldsV1"};
            if (f.message_type() != nullptr && !blank_plan(f.message_type()).fields.empty())
                field.inner = &blank_plan(f.message_type());
            if (!field.varies && !field.is_field_set && field.inner == nullptr) continue;
            plan->fields.resize(std::max<std::size_t>(plan->fields.size(), f.number() + 1));
            plan->fields[f.number()] = field;
        }
        return plan;
    });
}

// Turns bytes into a pattern. Each method takes a part of `pattern`.
struct Blanker {
    std::string pattern;
    std::string* values;
    std::vector<Section::Blank> blanks;

    // Moves `part` to the values, and returns the place that it leaves.
    std::span<char> take(std::string_view part) {
        if (part.empty()) return {};
        const auto offset = static_cast<std::uint32_t>(part.data() - pattern.data());
        blanks.push_back({.offset = offset, .size = static_cast<std::uint32_t>(part.size())});
        values->append(part);
        return {pattern.data() + offset, part.size()};
    }

    // The addresses or times that follow `marker` inside JSON strings.
    void blank_after(std::string_view marker, std::string_view json) {
        for (auto at = json.find(marker); at != std::string_view::npos; at = json.find(marker)) {
            json.remove_prefix(at + marker.size());
            const auto value = json.substr(0, json.find_first_not_of("0123456789.:-Tabcdef"));
            json.remove_prefix(value.size());
            std::ranges::fill(take(value), kBlankText);
        }
    }

    // Stops at malformed input, which stays malformed.
    void blank_fields(const BlankPlan& plan, std::string_view message) {
        for (wire::Field field; wire::take_field(&message, &field);) {
            if (field.number >= std::ssize(plan.fields)) return;
            const BlankPlan::Field& rule = plan.fields[field.number];
            if (rule.varies && field.is_delimited) {
                std::ranges::fill(take(field.bytes), kBlankText);
            } else if (rule.varies) {
                // Only a number's tenth byte can make it invalid.
                for (char& byte : take(field.varint.substr(0, 9)))
                    byte &= kMoreBytes;
            } else if (rule.inner != nullptr) {
                blank_fields(*rule.inner, field.bytes);
            } else if (rule.is_field_set) {
                // The kubelet owns `status.podIPs` by address.
                if (const auto at = field.bytes.find("IPs\""); at != std::string_view::npos)
                    blank_after(R"({\"ip\":\")", field.bytes.substr(at));
            }
        }
    }
};

// What a further reference to the section counts in bytes_of_large_copies().
std::int64_t bytes_of_copy(const Section& section) {
    constexpr std::size_t kLargeSectionBytes = 16 << 10;
    return section.pattern().size() > kLargeSectionBytes ? std::ssize(section.pattern()) : 0;
}

}  // namespace

// All sections. It is ordered, so that equal checksums, which a client can forge, do no harm.
struct Section::Table {
    struct Entry {
        explicit Entry(const Section* of) : checksum(of->checksum_), section(of) {}
        auto content() const {
            return std::tie(section->type_, section->pattern_, section->blanks_);
        }

        std::uint32_t checksum;
        const Section* section;
    };
    struct Order {
        absl::weak_ordering operator()(const Entry& a, const Entry& b) const {
            if (a.section == b.section) return absl::weak_ordering::equivalent;
            const auto order =
                a.checksum != b.checksum ? a.checksum <=> b.checksum : a.content() <=> b.content();
            if (std::is_eq(order)) return absl::weak_ordering::equivalent;
            return std::is_lt(order) ? absl::weak_ordering::less : absl::weak_ordering::greater;
        }
    };
    static Table& instance() {
        static auto* const kTable = new Table;  // sections may outlive static destructors
        return *kTable;
    }

    base::Guarded<absl::btree_set<Entry, Order>> entries;
    std::atomic<std::int64_t> bytes_of_large_copies = 0;
};

Section::Section(const Descriptor* type, std::string pattern, std::vector<Blank> blanks)
    : type_(type),
      pattern_(std::move(pattern)),
      blanks_(std::move(blanks)),
      checksum_(base::crc32c(pattern_)) {
    for (const Blank& blank : blanks_)
        value_bytes_ += blank.size;
}

SectionPtr Section::of(const Descriptor* type, std::string_view bytes, std::string* values) {
    Blanker blanker{.pattern = std::string(bytes), .values = values};
    blanker.blanks.reserve(16);
    if (type != nullptr)
        blanker.blank_fields(blank_plan(type), blanker.pattern);
    else if (bytes.starts_with(R"("managedFields")"))
        blanker.blank_after(R"("time":")", blanker.pattern);
    std::unique_ptr<Section> made(
        new Section(type, std::move(blanker.pattern), std::move(blanker.blanks)));
    const Table::Entry entry(made.get());
    {
        const auto entries = Table::instance().entries.lock();
        if (const auto known = entries->find(entry); known != entries->end()) return known->section;
    }
    if (type != nullptr && !wire::is_well_formed(*type, bytes)) return nullptr;
    made->blanks_.shrink_to_fit();
    const auto entries = Table::instance().entries.lock();
    const auto [place, is_new] = entries->insert(entry);
    return is_new ? made.release() : place->section;
}

void intrusive_ptr_add_ref(const Section* section) {
    if (++section->references_ > 1 && bytes_of_copy(*section) > 0)
        Section::Table::instance().bytes_of_large_copies += bytes_of_copy(*section);
}

void intrusive_ptr_release(const Section* section) {
    Section::Table& table = Section::Table::instance();
    const std::int64_t bytes = bytes_of_copy(*section);
    auto count = section->references_.load();
    while (count > 1 && !section->references_.compare_exchange_weak(count, count - 1)) {
    }
    if (count == 1) {
        // Another thread may be finding it in the table.
        const auto entries = table.entries.lock();
        count = section->references_--;
        if (count == 1) entries->erase(Section::Table::Entry(section));
    }
    if (count == 1)
        delete section;
    else if (bytes > 0)
        table.bytes_of_large_copies -= bytes;
}

std::size_t Section::count() {
    return Table::instance().entries.lock()->size();
}

std::size_t Section::bytes_of_large_copies() {
    return std::max<std::int64_t>(Table::instance().bytes_of_large_copies, 0);
}

void Section::fill(std::string_view values, std::string* out) const {
    CHECK(values.size() >= value_bytes_);
    const std::size_t start = out->size();
    out->append(pattern_);
    for (const Blank& blank : blanks_)
        values.remove_prefix(values.copy(out->data() + start + blank.offset, blank.size));
}

bool Section::match(const Descriptor* type, std::string_view bytes, std::string* values) const {
    if (type != type_ || bytes.size() != pattern_.size()) return false;
    std::size_t at = 0;
    for (const auto [offset, size] : blanks_) {
        if (bytes.substr(at, offset - at) != pattern().substr(at, offset - at)) return false;
        // A number must end where the pattern's does.
        for (at = offset; pattern_[offset] != kBlankText && at < offset + size; ++at)
            if ((bytes[at] & kMoreBytes) != (pattern_[at] & kMoreBytes)) return false;
        at = offset + size;
    }
    if (bytes.substr(at) != pattern().substr(at)) return false;
    for (const auto [offset, size] : blanks_)
        values->append(bytes, offset, size);
    return true;
}

std::size_t Section::decoded_bytes() const {
    CHECK(type_ != nullptr);
    if (decoded_bytes_ == 0) {
        // Metadata is one level down.
        Budget budget;
        const bool fits = budget.draw_encoded(*type_, pattern_, 1);
        decoded_bytes_ = fits ? static_cast<std::uint32_t>(budget.used().bytes) : UINT32_MAX;
    }
    return decoded_bytes_;
}

}  // namespace api
