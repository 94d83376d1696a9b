#include "kvstore/mvcc/table_loader.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <leveldb/db.h>
#include <leveldb/filter_policy.h>

#include <filesystem>

#include "base/random.h"
#include "kvstore/mvcc/db.h"

namespace kvstore {
namespace {

namespace fs = std::filesystem;

class TableLoaderTest : public testing::Test {
  protected:
    TableLoaderTest() { fs::create_directory(directory_); }
    ~TableLoaderTest() override { fs::remove_all(directory_); }

    // The spaces alternate, and `z` takes several tables.
    void load(std::size_t key_bytes, int count) {
        TableLoader loader(directory_);
        base::Random random(1);
        for (int i = 0; i < count; ++i) {
            for (const char space : {'z', 'c', 'r'}) {
                std::string key = fmt::format("{}{:05}", space, i * 3);
                key.resize(key_bytes, static_cast<char>(i));
                std::string& value = records_[key];
                while (space == 'z' && value.size() < 20'000'000U / count)
                    value += std::to_string(random.next());
                ASSERT_TRUE(loader.add(key, value));
            }
        }
        ASSERT_TRUE(loader.finish());
    }
    void expect_records(const Database& db) const {
        const auto cursor = db.cursor();
        cursor->seek("");
        for (const auto& [key, value] : records_) {
            ASSERT_TRUE(cursor->valid() && cursor->key() == key) << key.substr(0, 6);
            ASSERT_TRUE(db.get(key) == value) << key.substr(0, 6);
            ASSERT_FALSE(db.get(key + "x"));
            cursor->next();
        }
        EXPECT_FALSE(cursor->valid());
    }

    const std::string directory_ = fs::temp_directory_path() / ("loader-" + base::random_uuid());
    std::map<std::string, std::string> records_;
};

TEST_F(TableLoaderTest, EachRecordIsFoundAndCanBeReplaced) {
    load(12, 3000);
    const auto db = Database::open({.directory = directory_}).value();
    expect_records(*db);
    db->put(records_.begin()->first, records_.begin()->second = "new");
    db->erase(records_.rbegin()->first);
    records_.erase(records_.rbegin()->first);
    db->commit();
    ASSERT_TRUE(db->defragment("", SIZE_MAX));
    expect_records(*db);
}

TEST_F(TableLoaderTest, ItsCatalogueMaySpanBlocks) {
    load(40'000, 20);
    expect_records(*Database::open({.directory = directory_}).value());
}

TEST_F(TableLoaderTest, LevelDbReadsItWithItsOwnOrderAndFilter) {
    load(12, 3000);
    const std::unique_ptr<const leveldb::FilterPolicy> bloom(leveldb::NewBloomFilterPolicy(10));
    leveldb::Options options;
    options.filter_policy = bloom.get();
    options.paranoid_checks = true;
    leveldb::DB* opened = nullptr;
    ASSERT_TRUE(leveldb::DB::Open(options, directory_, &opened).ok());
    const std::unique_ptr<leveldb::DB> db(opened);
    for (const auto& [key, value] : records_) {
        if (key[0] == 'r') continue;  // its filter omits them
        std::string found;
        ASSERT_TRUE(db->Get({}, key, &found).ok() && found == value) << key.substr(0, 6);
    }
}

TEST_F(TableLoaderTest, WhatIsNotFinishedIsNoDatabase) {
    EXPECT_TRUE(TableLoader(directory_).add("c", ""));
    EXPECT_FALSE(fs::exists(directory_ + "/CURRENT"));
    EXPECT_EQ(TableLoader(directory_ + "/missing").add("c", "").error().code,
              base::Code::kNotFound);
}

}  // namespace
}  // namespace kvstore
