#include "kvstore/mvcc/table_transfer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "kvstore/mvcc/catalogue.h"
#include "kvstore/mvcc/table_checksums.h"

namespace kvstore {
namespace {

// The keys of the first and the last entry. Those in between are labels.
constexpr std::string_view kListKey = "tables";
constexpr std::string_view kCatalogueKey = "catalogue";

// A label is NAME-SIZE-CHECKSUM, and is also the file's name while it waits.
base::Result<std::string> label_of(std::string_view name, std::string_view table) {
    const auto checksum = verify_table(table);
    if (!checksum) return checksum.error().with_context(std::string(name));
    return fmt::format("{}-{}-{:08x}", name, table.size(), *checksum);
}

std::string_view name_in(std::string_view label) {
    return label.substr(0, label.find('-'));
}

bool is_label(std::string_view text) {
    const std::string_view name = name_in(text);
    const auto digits = name.find_first_not_of("0123456789");
    return digits != 0 && digits != std::string_view::npos && name.substr(digits) == ".ldb" &&
           text.find_first_not_of("0123456789abcdef-", name.size()) == std::string_view::npos;
}

std::string list_of(const std::vector<std::string>& items) {
    return fmt::format("\n{}\n", fmt::join(items, "\n"));
}

bool is_listed(std::string_view list, std::string_view item) {
    return base::contains(list, fmt::format("\n{}\n", item));
}

}  // namespace

TableSender::TableSender(Files& files, Database::Checkpoint checkpoint, InBackground in_background)
    : files_(files),
      checkpoint_(std::move(checkpoint)),
      in_background_(std::move(in_background)),
      head_(framing_.begin(snapshot_format::kFilesMagic)) {}

// What cannot be removed now is removed at the next start.
TableSender::~TableSender() {
    (void)files_.remove_all(checkpoint_.directory);
}

void TableSender::read_ahead(std::size_t table) {
    if (table >= checkpoint_.tables.size()) return;
    ahead_->is_read = false;
    const auto read = [&files = files_, out = ahead_, directory = checkpoint_.directory,
                       name = checkpoint_.tables[table]]() -> base::Status {
        TRY_VOID(files.read_into(directory + "/" + name, &out->bytes));
        TRY(out->label, label_of(name, out->bytes));
        // The database may have replaced it, and then only this link takes its space.
        (void)files.remove_all(directory + "/" + name);
        return {};
    };
    in_background_([read, out = ahead_] { out->status = read(); },
                   [out = ahead_] { out->is_read = true; });
}

bool TableSender::is_ready() const {
    return !is_between_entries() || ahead_->is_read;
}

base::Status TableSender::load_entry(std::string_view held) {
    const std::vector<std::string>& tables = checkpoint_.tables;
    const std::size_t entry = entries_++;
    std::string key;
    value_.clear();
    sent_ = 0;
    if (entry > tables.size() + 1) {
        if (entry == tables.size() + 2) head_ = framing_.end();
        return {};
    }
    if (entry == 0) {
        key = kListKey;
        value_ = list_of(tables);
    } else if (entry > tables.size()) {
        key = kCatalogueKey;
        value_ = checkpoint_.catalogue;
    } else {
        TRY_VOID(ahead_->status);
        key = ahead_->label;
        if (!is_listed(held, key)) value_.swap(ahead_->bytes);
    }
    read_ahead(entry);
    framing_.append_head(&head_, key, value_);
    return {};
}

base::Result<std::string> TableSender::next_chunk(std::size_t max_bytes, std::string_view held) {
    CHECK(is_ready());
    if (is_between_entries()) TRY_VOID(load_entry(held));
    std::string out = head_.substr(0, max_bytes);
    head_.erase(0, out.size());
    const std::size_t count = std::min(max_bytes - out.size(), value_.size() - sent_);
    out.append(value_, sent_, count);
    sent_ += count;
    return out;
}

std::string TableReceiver::held() const {
    return list_of(files_.files_in(directory_).value_or(std::vector<std::string>()));
}

base::Status TableReceiver::take_list(std::string_view list) {
    TRY_VOID(files_.make_directories(directory_));
    TRY(const auto labels, files_.files_in(directory_));
    for (const std::string& label : labels)
        if (!is_label(label) || !is_listed(list, name_in(label)))
            TRY_VOID(files_.remove_all(directory_ + "/" + label));
    return {};
}

base::Status TableReceiver::take(std::string_view key, std::string_view value) {
    if (key == kListKey) return take_list(value);
    if (key == kCatalogueKey) {
        catalogue_ = value;
        return {};
    }
    if (!is_label(key)) return base::data_loss("the snapshot contains a file that is no table");
    const std::string path = fmt::format("{}/{}", directory_, key);
    std::string held;
    if (value.empty()) {
        TRY(held, files_.read(path));
    }
    if (label_of(name_in(key), value.empty() ? held : value).value_or("") != key) {
        (void)files_.remove_all(path);
        return base::data_loss(fmt::format("the snapshot's table {} is corrupt", name_in(key)));
    }
    taken_.emplace_back(key);
    return value.empty() ? base::Status() : files_.write_atomic(path, value);
}

base::Status TableReceiver::move_to(const std::string& to) {
    TRY_VOID(files_.make_directories(to));
    for (const std::string& label : taken_)
        TRY_VOID(files_.rename(directory_ + "/" + label, fmt::format("{}/{}", to, name_in(label))));
    TRY_VOID(files_.remove_all(directory_));
    return write_catalogue(files_, to, catalogue_);
}

}  // namespace kvstore
