// A snapshot takes the place of a machine's content while somebody still reads what was there.

#include <gtest/gtest.h>

#include <filesystem>

#include "base/random.h"
#include "kvstore/node/machine.h"

namespace kvstore {
namespace {

class MachineInstall : public testing::Test {
  protected:
    ~MachineInstall() override { std::filesystem::remove_all(root_); }

    std::unique_ptr<Machine> open(const std::string& name) {
        Machine::Options options;
        options.directory = root_ / name;
        options.now_ms = [] { return 0; };
        std::filesystem::create_directories(options.directory);
        return Machine::open(std::move(options)).value();
    }
    void put(Machine& machine, const std::string& key, const std::string& value) {
        Command command;
        command.mutable_put()->set_key(key);
        command.mutable_put()->set_value(value);
        machine.apply({raft::Index(++index_), raft::Term(1), false}, command.SerializeAsString());
        machine.end_of_batch({raft::Index(index_), raft::Term(1)});
    }
    void install(Machine& from, Machine& to) {
        const auto reader = from.open_snapshot().value();
        const auto writer = to.begin_install(reader->position()).value();
        for (std::string chunk = reader->next(1000).value(); !chunk.empty();
             chunk = reader->next(1000).value())
            ASSERT_TRUE(writer->write(chunk));
        ASSERT_TRUE(writer->seal());
        ASSERT_TRUE(writer->finish());
    }
    std::size_t generations(const std::string& name) {
        std::size_t out = 0;
        for (const auto& entry : std::filesystem::directory_iterator(root_ / name))
            if (entry.is_directory()) ++out;
        return out;
    }

    std::filesystem::path root_ =
        std::filesystem::temp_directory_path() / ("machine-" + base::random_uuid());
    std::uint64_t index_ = 0;
};

TEST_F(MachineInstall, WhoReadsGoesOnReadingWhatWasThere) {
    const std::string value(1000, 'v');
    {
        const auto before = open("to");
        for (int i = 0; i < 100; ++i)
            put(*before, "old" + std::to_string(i), value);
        ASSERT_TRUE(before->database().sync());
    }
    const auto from = open("from");
    put(*from, "new", "1");
    const auto to = open("to");
    auto view = to->view();  // LevelDB opens the files that it needs when they are read
    install(*from, *to);
    install(*from, *to);
    EXPECT_EQ(to->store().keys(), 1);
    EXPECT_EQ(view->store.keys(), 100);
    for (int i = 0; i < 100; ++i)
        EXPECT_NE(view->store.record("old" + std::to_string(i), 0), std::nullopt);
    EXPECT_EQ(generations("to"), 2U);
    view.reset();
    EXPECT_EQ(generations("to"), 1U);
}

}  // namespace
}  // namespace kvstore
