#include "hosts/node/lineage.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/file.h"
#include "base/seal.h"
#include "base/sha256.h"
#include "kvstore/admin/data_directory.h"

namespace tools {

struct ReplacedMark {
    std::uint64_t cluster = 0;
    Epoch successor;
};
BOOST_DESCRIBE_STRUCT(ReplacedMark, (), (cluster, successor))

namespace {

// Earlier ones matter only to a member that has missed that many recoveries and a change of keys.
constexpr std::size_t kMaxEpochs = 16;
constexpr const char* kReplacedFile = "/replaced";

std::string epoch_key(const std::string& cluster_key) {
    return base::sha256(std::string("coxswain epoch") + '\0' + cluster_key);
}

base::Result<Epoch> with_seal(Epoch epoch, const std::string& cluster_key) {
    TRY(const std::string sealed, base::seal(epoch_key(cluster_key), json_of(epoch)));
    epoch.seal = base::base64_encode(sealed);
    return epoch;
}

base::Result<Epoch> open_epoch(const Epoch& claimed, const std::string& cluster_key) {
    TRY(const std::string sealed, base::base64_decode(claimed.seal));
    TRY(const std::string text, base::unseal(epoch_key(cluster_key), sealed));
    return decode_json_text<Epoch>(text, "an epoch");
}

}  // namespace

std::string cluster_text(std::uint64_t cluster) {
    return fmt::format("{:x}", cluster);
}

std::string Epoch::text() const {
    return fmt::format("{} on {} ({}) has replaced {} at {:%Y-%m-%dT%H:%M:%SZ}", command, node,
                       client_url,
                       revision > 0 ? "the data that this node has"
                                    : "this node's cluster with the cluster " + cluster,
                       fmt::gmtime(std::time_t{time}));
}

std::string Epoch::cure() const {
    const char* way_back = "the new cluster";
    if (revision > 0) way_back = "it again with coxctl token create --replace NAME";
    if (!stops.empty())
        way_back =
            "that cluster. If it still lists this node, use coxctl token create --replace NAME";
    return fmt::format(
        "Run coxctl leave --force here, which first saves this node's data, and join {}.",
        way_back);
}

base::Result<Lineage> Lineage::decode(std::string_view text) {
    return text.empty() ? Lineage() : decode_json_text<Lineage>(text, kLineageKey);
}

bool Lineage::is_sealed_with(const std::string& cluster_key) const {
    return epochs.size() <= kMaxEpochs && std::ranges::any_of(epochs, [&](const Epoch& claimed) {
               return open_epoch(claimed, cluster_key).has_value();
           });
}

base::Status Lineage::extend(Epoch next, const std::string& cluster_key, bool is_drill) {
    const Epoch last = latest();
    next.number = std::max({next.number, next.time, last.number + 1});
    next.family = is_drill ? next.cluster : last.family;
    next.ends_drill = !is_drill && (next.ends_drill || last.ends_drill);
    if (is_drill) {
        epochs.clear();
        next.former_members.clear();
    }
    if (next.stops.empty()) restore = {};
    TRY(Epoch sealed, with_seal(std::move(next), cluster_key));
    epochs.push_back(std::move(sealed));
    if (epochs.size() > kMaxEpochs) epochs.erase(epochs.begin());
    return {};
}

base::Status Lineage::note_restore(Epoch next, const std::string& cluster_key) {
    TRY(restore, with_seal(std::move(next), cluster_key));
    return {};
}

std::vector<Epoch> Lineage::successors_in(const Lineage& other, std::uint64_t cluster,
                                          std::int64_t revision,
                                          const std::string& cluster_key) const {
    const Epoch own = latest();
    std::vector<Epoch> out;
    for (const Epoch& claimed : other.epochs) {
        const auto epoch = open_epoch(claimed, cluster_key);
        if (epoch && epoch->family == own.family && epoch->cluster != cluster_text(cluster) &&
            std::tie(epoch->number, epoch->cluster) > std::tie(own.number, own.cluster))
            out.push_back(*epoch);
    }
    const auto restored = open_epoch(other.restore, cluster_key);
    if (restored && restored->cluster == cluster_text(cluster) && restored->revision > revision)
        out.push_back(*restored);
    return out;
}

base::Status mark_replaced(const std::string& data_dir, std::uint64_t cluster,
                           const Epoch& successor) {
    return base::write_file_atomic(data_dir + kReplacedFile,
                                   json_of(ReplacedMark{cluster, successor}), 0600);
}

std::optional<Epoch> replaced_by(const std::string& data_dir) {
    const auto text = base::read_file(data_dir + kReplacedFile);
    if (!text) return std::nullopt;
    const auto mark = decode_json_text<ReplacedMark>(*text, kReplacedFile);
    const auto identity = decode_identity(base::read_file(data_dir + "/identity").value_or(""));
    // A member without the mark still asks its peers before it serves.
    if (!mark || !identity || identity->cluster != mark->cluster) return std::nullopt;
    return mark->successor;
}

base::Status check_not_replaced(const std::string& data_dir) {
    const auto successor = replaced_by(data_dir);
    if (!successor) return {};
    return base::Error(
        base::Code::kFailedPrecondition,
        fmt::format("{}, so this node no longer serves. {}", successor->text(), successor->cure()),
        std::make_shared<MemberRemoved>());
}

}  // namespace tools
