// Runs the traces in test/data/raft. COXSWAIN_REWRITE=1 writes the output found into the files.

#include "test/model/trace.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include "base/file.h"
#include "test/support/source_root.h"

namespace raft {
namespace {

class Traces : public testing::TestWithParam<std::filesystem::path> {};

TEST_P(Traces, OutputIsAsExpected) {
    const std::string text = base::read_file(GetParam()).value();
    const std::string found = run_trace(text);
    if (std::getenv("COXSWAIN_REWRITE") != nullptr) {
        ASSERT_TRUE(base::write_file_atomic(GetParam(), found));
        return;
    }
    EXPECT_EQ(found, text);
}

std::vector<std::filesystem::path> trace_files() {
    std::vector<std::filesystem::path> out;
    for (const auto& file : std::filesystem::directory_iterator(source_root() + "/test/data/raft"))
        if (file.path().extension() == ".txt") out.push_back(file.path());
    std::ranges::sort(out);
    return out;
}

INSTANTIATE_TEST_SUITE_P(Raft, Traces, testing::ValuesIn(trace_files()),
                         [](const auto& info) { return info.param.stem().string(); });

}  // namespace
}  // namespace raft
