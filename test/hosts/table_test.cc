#include "hosts/system/table.h"

#include <gtest/gtest.h>

namespace tools {
namespace {

TEST(Table, FitsColumnsToTheirCellsAndAlignsNumbersRight) {
    Table table({"NAME", "A", "BYTES", "NOTE"});
    table.add("longer-name", std::vector{10, 7}, "");
    table.add(std::string("b"), 1, 1234567, "late");
    EXPECT_EQ(table.text(),
              "NAME          A    BYTES  NOTE\n"
              "longer-name  10        7\n"
              "b             1  1234567  late\n");
}

}  // namespace
}  // namespace tools
