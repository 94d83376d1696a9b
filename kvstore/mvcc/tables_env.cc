#include "kvstore/mvcc/tables_env.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/thread.h"
#include "kvstore/mvcc/catalogue.h"
#include "kvstore/mvcc/system_env.h"

namespace kvstore {
namespace {

// What a file holds, up to where it counts.
class Contents final : public leveldb::SequentialFile {
  public:
    explicit Contents(std::string bytes) : bytes_(std::move(bytes)) {}
    leveldb::Status Read(std::size_t n, leveldb::Slice* out, char* scratch) override {
        const std::size_t count = std::min(n, bytes_.size() - at_);
        std::copy_n(bytes_.data() + at_, count, scratch);
        *out = leveldb::Slice(scratch, count);
        at_ += count;
        return leveldb::Status::OK();
    }
    leveldb::Status Skip(std::uint64_t n) override {
        at_ += std::min<std::uint64_t>(n, bytes_.size() - at_);
        return leveldb::Status::OK();
    }

  private:
    std::string bytes_;
    std::size_t at_ = 0;
};

class CountedInput final : public leveldb::RandomAccessFile {
  public:
    explicit CountedInput(leveldb::RandomAccessFile* file) : file_(file) {}
    leveldb::Status Read(std::uint64_t offset, std::size_t n, leveldb::Slice* out,
                         char* scratch) const override {
        ++TablesEnv::own_table_reads;
        return file_->Read(offset, n, out, scratch);
    }

  private:
    const std::unique_ptr<leveldb::RandomAccessFile> file_;
};

class NoLog final : public leveldb::WritableFile {
  public:
    leveldb::Status Append(const leveldb::Slice& /*data*/) override { return {}; }
    leveldb::Status Close() override { return {}; }
    leveldb::Status Flush() override { return {}; }
    leveldb::Status Sync() override { return {}; }
};

thread_local std::uint64_t memtable_switches = 0;

}  // namespace

std::uint64_t TablesEnv::own_memtable_switches() {
    return memtable_switches;
}

// A table or a catalogue. Before each block of a table there may be a rest.
class TablesEnv::Output final : public leveldb::WritableFile {
  public:
    Output(TablesEnv& env, leveldb::WritableFile* file, bool table)
        : env_(env), file_(file), is_table_(table) {}
    leveldb::Status Append(const leveldb::Slice& data) override {
        if (is_table_) {
            env_.rests_.between_steps();
            env_.half_written_ += data.size();
        }
        return env_.patiently([&] { return file_->Append(data); });
    }
    leveldb::Status Close() override {
        return env_.patiently([&] { return file_->Close(); });
    }
    leveldb::Status Flush() override {
        // LevelDB flushes after each block, but reads a table only after Sync() and Close().
        if (is_table_) return {};
        return env_.patiently([&] { return file_->Flush(); });
    }
    leveldb::Status Sync() override {
        return env_.patiently([&] { return file_->Sync(); });
    }

  private:
    TablesEnv& env_;
    const std::unique_ptr<leveldb::WritableFile> file_;
    const bool is_table_;
};

void TablesEnv::be_patient(std::function<bool()> make_room) {
    make_room_ = std::move(make_room);
    patient_ = true;
}

leveldb::Status TablesEnv::patiently(const std::function<leveldb::Status()>& write) {
    constexpr int kLookMicros = 200'000;
    for (;;) {
        auto status = write();
        if (!patient_ || !is_disk_full(status)) {
            if (lacks_room_.exchange(false) && status.ok())
                LOG_INFO("kvstore", "database writes have resumed");
            return status;
        }
        if (make_room_ && make_room_()) continue;
        if (!lacks_room_.exchange(true))
            LOG_ERROR("kvstore", "database writes are blocked until there is free disk space: {}",
                      status.ToString());
        target()->SleepForMicroseconds(kLookMicros);
    }
}

leveldb::Status TablesEnv::NewWritableFile(const std::string& name, leveldb::WritableFile** out) {
    if (!name.ends_with(".log")) {
        auto status = patiently([&] { return target()->NewWritableFile(name, out); });
        const bool table = name.ends_with(".ldb");
        if (status.ok() && (table || name.find("/MANIFEST-") != std::string::npos))
            *out = new Output(*this, *out, table);
        return status;
    }
    *out = new NoLog;
    ++memtable_switches;
    // Each memtable has a log of its own: the one before is full. LevelDB's lock is held until that
    // can be seen by what runs now.
    std::unique_lock lock(mutex_);
    memtable_is_full_ = true;
    release(std::move(lock));
    return {};
}

leveldb::Status TablesEnv::NewRandomAccessFile(const std::string& name,
                                               leveldb::RandomAccessFile** out) {
    ++own_table_reads;
    auto status = target()->NewRandomAccessFile(name, out);
    if (status.ok()) *out = new CountedInput(*out);
    return status;
}

leveldb::Status TablesEnv::RemoveFile(const std::string& name) {
    if (!name.ends_with(".ldb")) return target()->RemoveFile(name);
    half_written_ = 0;
    return keeps_tables_ ? leveldb::Status() : target()->RemoveFile(name);
}

leveldb::Status TablesEnv::NewSequentialFile(const std::string& name,
                                             leveldb::SequentialFile** out) {
    if (name.find("/MANIFEST-") == std::string::npos) return target()->NewSequentialFile(name, out);
    std::string bytes;
    if (auto status = leveldb::ReadFileToString(target(), name, &bytes); !status.ok())
        return status;
    bytes.resize(intact_catalogue(bytes));
    *out = new Contents(std::move(bytes));
    return {};
}

void TablesEnv::Schedule(void (*function)(void*), void* argument) {
    {
        const std::lock_guard lock(mutex_);
        if (is_parked_) {
            work_ = {function, argument};
            waits_ = true;
            return;
        }
        if (policy_.too_much) {
            work_ = {function, argument};
            function = &TablesEnv::run;
            argument = this;
        }
    }
    target()->Schedule(function, argument);
}

void TablesEnv::run(void* env) {
    base::init_thread("");
    static_cast<TablesEnv*>(env)->run_or_hold();
}

void TablesEnv::run_or_hold() {
    std::unique_lock lock(mutex_);
    const auto is_free = [this] { return unheld_ > 0 || memtable_is_full_ || !policy_.too_much; };
    // While it asks something may come up.
    if (!is_free() && !ask(lock, policy_.too_much) && !is_free()) {
        waits_ = true;
        return;
    }
    // A full memtable comes before all else.
    memtable_is_full_ = false;
    const Work work = work_;
    half_written_ = 0;
    lock.unlock();
    // When it returns LevelDB may be closed, and this be gone.
    work.function(work.argument);
}

bool TablesEnv::ask(std::unique_lock<std::mutex>& lock, const std::function<bool()>& question) {
    const auto kept = question;
    asks_ = true;
    lock.unlock();
    const bool answer = kept();
    lock.lock();
    asks_ = false;
    asked_.notify_all();
    return answer;
}

bool TablesEnv::may_rest() {
    std::unique_lock lock(mutex_);
    return policy_.may_rest && ask(lock, policy_.may_rest);
}

void TablesEnv::release(std::unique_lock<std::mutex> lock) {
    if (!std::exchange(waits_, false)) return;
    lock.unlock();
    target()->Schedule(&TablesEnv::run, this);
}

void TablesEnv::park() {
    const std::lock_guard lock(mutex_);
    is_parked_ = true;
}

void TablesEnv::hold_back(Policy policy) {
    std::unique_lock lock(mutex_);
    policy_ = std::move(policy);
    // The first memtable has no full one before it.
    if (std::exchange(is_parked_, false)) memtable_is_full_ = false;
    release(std::move(lock));
}

void TablesEnv::reconsider() {
    release(std::unique_lock(mutex_));
}

void TablesEnv::let_go() {
    lose_patience();
    std::unique_lock lock(mutex_);
    policy_ = {};
    is_parked_ = false;
    asked_.wait(lock, [this] { return !asks_; });
    release(std::move(lock));
}

void TablesEnv::count_unheld(int change) {
    std::unique_lock lock(mutex_);
    unheld_ += change;
    if (unheld_ > 0) release(std::move(lock));
}

}  // namespace kvstore
