#include "tools/coxctl/top/view.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/coxctl/output.h"

namespace top {
namespace {

using Cells = std::vector<std::string>;

struct Column {
    const char* title;
    bool is_number;
    // Columns get their space in this order, and are left out if there is none. 0: always shown.
    int rank = 0;
};

constexpr std::size_t kGap = 2;
// Names are cut to this before columns are dropped, and to kShortestName after that.
constexpr std::size_t kLongName = 40;
constexpr std::size_t kShortestName = 21;
// Without a limit, as in a pipe, no name is cut. A longer one than this shifts only its own row.
constexpr std::size_t kLongestAlignedName = 48;

std::string count(double value) {
    if (value > 0 && value < 9.95) return fmt::format("{:.1f}", value);
    return fmt::format("{:.0f}", value);
}

std::string bytes(double value) {
    const char* unit = "";
    for (const char* next : {"Ki", "Mi", "Gi", "Ti"}) {
        if (value < 1000) break;
        value /= 1024;
        unit = next;
    }
    return count(value) + unit;
}

std::string bytes(std::int64_t value) {
    return bytes(static_cast<double>(value));
}

// The end of a name is the part that tells service accounts apart.
std::string fit(const std::string& name, std::size_t width) {
    return name.size() <= width ? name : "..." + name.substr(name.size() - width + 3);
}

// A heading and the rows. A row with two cells is a name and a text that spans the other columns.
std::vector<Line> table(const std::vector<Column>& columns, std::vector<Cells> rows,
                        std::size_t limit) {
    for (Cells& row : rows)
        std::ranges::transform(row, row.begin(), tools::printable_ascii);
    Cells& titles = *rows.emplace(rows.begin());
    for (const Column& column : columns)
        titles.emplace_back(column.title);
    std::vector<std::size_t> widths(columns.size());
    for (const Cells& row : rows)
        for (std::size_t i = 0; i < (row.size() == columns.size() ? row.size() : 1); ++i)
            if (i > 0 || limit != SIZE_MAX || row[i].size() <= kLongestAlignedName)
                widths[i] = std::max(widths[i], row[i].size());
    std::size_t others = 0;  // the width of the columns after the name
    for (int rank = 0; rank < std::ssize(columns); ++rank)
        for (std::size_t i = 1; i < columns.size(); ++i) {
            if (columns[i].rank != rank) continue;
            if (rank == 0 || std::min(widths[0], kLongName) + others + kGap + widths[i] <= limit)
                others += kGap + widths[i];
            else
                widths[i] = 0;
        }
    widths[0] = std::min(widths[0], std::max(kShortestName, limit - std::min(limit, others)));

    std::vector<Line> out;
    for (const Cells& row : rows) {
        std::string text =
            fmt::format("{:<{}}", limit == SIZE_MAX ? row[0] : fit(row[0], widths[0]), widths[0]);
        for (std::size_t i = 1; i < row.size(); ++i)
            if (row.size() != columns.size())
                text += "  " + row[i];
            else if (widths[i] != 0 && columns[i].is_number)
                text += fmt::format("  {:>{}}", row[i], widths[i]);
            else if (widths[i] != 0)
                text += fmt::format("  {:<{}}", row[i], widths[i]);
        text.erase(text.find_last_not_of(' ') + 1);
        out.push_back({std::move(text), out.empty() ? Line::Style::kHeading : Line::Style::kPlain});
    }
    return out;
}

const char* role_of(const std::optional<Datastore>& store) {
    if (!store) return "no response";
    return store->is_leader ? "leader" : store->has_leader ? "follower" : "no leader";
}

std::vector<Line> servers_table(const Sample& sample, std::size_t limit) {
    std::vector<Cells> rows;
    for (const Server& server : sample.servers) {
        if (!server.error.empty()) {
            rows.push_back({server.address, server.error});
            continue;
        }
        const auto& store = server.datastore;
        rows.push_back(
            {server.address, server.ready ? "yes" : "no", fmt::format("{:.0f}%", 100 * server.busy),
             std::to_string(server.connections),
             bytes(server.used_bytes) + "/" + bytes(server.limit_bytes), server.pressure,
             role_of(store), store ? std::to_string(sample.lag(*store)) : "-",
             store ? std::to_string(store->revision) : "-", store ? store->member_id : "-"});
    }
    auto out = table({{"SERVER", false},
                      {"READY", false},
                      {"BUSY", true},
                      {"CONNS", true, 1},
                      {"MEMORY", true},
                      {"PRESSURE", false},
                      {"RAFT", false},
                      {"LAG", true},
                      {"REVISION", true, 2},
                      {"MEMBER", false, 3}},
                     std::move(rows), limit);
    for (std::size_t i = 0; i < sample.servers.size(); ++i)
        if (const Server& server = sample.servers[i]; !server.ready || server.pressure != "none" ||
                                                      !server.datastore ||
                                                      !server.datastore->has_leader)
            out[i + 1].style = Line::Style::kWarning;
    return out;
}

std::vector<Line> load_table(const Sample& sample, const View& view, std::size_t limit) {
    const std::size_t request_width = limit < 150 ? 18 : 60;
    const auto unless_sorted = [&](SortKey key, int rank) { return view.sort == key ? 0 : rank; };
    std::vector<Column> columns{{view.shows_resources ? "RESOURCE" : "USER", false},
                                {"CPU", true},
                                {"REQ/S", true, unless_sorted(&Row::requests_per_second, 2)},
                                {"BYTES/S", true, unless_sorted(&Row::bytes_per_second, 3)},
                                {"429/S", true},
                                {"WATCHES", true, unless_sorted(&Row::watches, 4)},
                                {"QUEUED", true, 6},
                                {"HELD", true, unless_sorted(&Row::held_bytes, 5)}};
    if (!view.shows_resources)
        columns.insert(columns.end(), {{"PRIORITY LEVEL", false, 7}, {"TOP REQUEST", false, 1}});
    std::vector<Cells> rows;
    for (const Row& row :
         sample.sum(view.shows_resources ? &Server::resources : &Server::users, view.sort)) {
        rows.push_back({row.name, fmt::format("{:.2f}", row.cpu_cores),
                        count(row.requests_per_second), bytes(row.bytes_per_second),
                        count(row.rejected_per_second), fmt::format("{:.0f}", row.watches),
                        fmt::format("{:.0f}", row.queued), bytes(row.held_bytes),
                        row.priority_level,
                        tools::printable_ascii(row.top_request).substr(0, request_width)});
        rows.back().resize(columns.size());
    }
    return table(columns, std::move(rows), limit);
}

std::string holder_text(const Holder& holder) {
    if (!holder.error.empty()) return "unknown (" + holder.error + ")";
    return holder.name.empty() ? "none" : tools::printable_ascii(holder.name);
}

std::string keys_text(const View& view) {
    std::string out = view.shows_resources ? "q quit  u users " : "q quit  r resources ";
    for (const SortChoice& choice : kSortChoices)
        out += fmt::format(fmt::runtime(choice.key == view.sort ? " [{}:{}]" : " {}:{}"),
                           choice.letter, choice.name);
    return out;
}

}  // namespace

void View::press(char letter) {
    if (letter == 'u' || letter == 'r') shows_resources = letter == 'r';
    for (const SortChoice& choice : kSortChoices)
        if (letter == choice.letter) sort = choice.key;
}

std::vector<Line> render(const Sample& sample, const View& view, Size size) {
    std::vector<Line> out = servers_table(sample, size.columns);
    out.push_back({fmt::format("controller-manager: {}   scheduler: {}",
                               holder_text(sample.controllers), holder_text(sample.scheduler))});
    out.emplace_back();
    std::ranges::move(load_table(sample, view, size.columns), std::back_inserter(out));
    if (size.lines != SIZE_MAX && size.lines > 0) {
        out.resize(size.lines - 1);
        out.push_back({keys_text(view), Line::Style::kHeading});
    }
    for (Line& line : out)
        line.text.resize(std::min(line.text.size(), size.columns));
    return out;
}

}  // namespace top
