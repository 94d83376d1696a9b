#pragma once
// Table: the columns that coxctl prints. Each is as wide as its widest cell. Pure, except for
// print().

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"

namespace tools {

class Table {
  public:
    explicit Table(std::vector<std::string> titles) : rows_{std::move(titles)} {}

    // Adds a row. A vector stands for its elements. A column with an integer is right-aligned.
    template <class... Cells>
    void add(const Cells&... cells) {
        rows_.emplace_back();
        (add_cell(cells), ...);
    }

    // The titles and the rows, each on a line without trailing spaces.
    std::string text() const {
        std::vector<std::size_t> widths(is_right_.size());
        for (const auto& row : rows_)
            for (std::size_t i = 0; i < row.size(); ++i)
                widths[i] = std::max(widths[i], row[i].size());
        std::string out;
        for (const auto& row : rows_) {
            for (std::size_t i = 0; i < row.size(); ++i)
                out += is_right_[i] ? fmt::format("{:>{}}  ", row[i], widths[i])
                                    : fmt::format("{:<{}}  ", row[i], widths[i]);
            out.erase(out.find_last_not_of(' ') + 1) += '\n';
        }
        return out;
    }
    void print() const { fmt::print("{}", text()); }

  private:
    template <class Cell>
    void add_cell(const Cell& cell) {
        CHECK(rows_.back().size() < is_right_.size());
        if (std::is_integral_v<Cell>) is_right_[rows_.back().size()] = true;
        rows_.back().push_back(fmt::format("{}", cell));
    }
    template <class Cell>
    void add_cell(const std::vector<Cell>& cells) {
        for (const Cell& cell : cells)
            add_cell(cell);
    }

    std::vector<std::vector<std::string>> rows_;
    std::vector<bool> is_right_ = std::vector<bool>(rows_.front().size());
};

}  // namespace tools
