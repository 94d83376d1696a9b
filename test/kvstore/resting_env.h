#pragma once
// The operating system's files for LevelDB, where a rest takes no time and is counted, as are
// the reads of tables.

#include <leveldb/env.h>

#include <atomic>
#include <functional>
#include <memory>

namespace kvstore {

struct RestingEnv final : leveldb::EnvWrapper {
    RestingEnv() : EnvWrapper(leveldb::Env::Default()) {}
    void SleepForMicroseconds(int /*micros*/) override {
        ++rests;
        if (others_work) others_work();
    }
    leveldb::Status NewRandomAccessFile(const std::string& name,
                                        leveldb::RandomAccessFile** out) override {
        struct Counted final : leveldb::RandomAccessFile {
            Counted(RandomAccessFile* f, RestingEnv& e) : file(f), env(e) {}
            leveldb::Status Read(std::uint64_t offset, std::size_t n, leveldb::Slice* result,
                                 char* scratch) const override {
                ++env.reads;
                return file->Read(offset, n, result, scratch);
            }
            std::unique_ptr<RandomAccessFile> file;
            RestingEnv& env;
        };
        auto status = target()->NewRandomAccessFile(name, out);
        if (status.ok()) *out = new Counted(*out, *this);
        return status;
    }
    std::atomic<int> reads = 0;
    std::function<void()> others_work;  // in each rest
    std::atomic<int> rests = 0;
};

}  // namespace kvstore
