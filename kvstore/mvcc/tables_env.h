#pragma once
// TablesEnv: the file system as LevelDB is to see it here, and when its work on tables runs. Any
// thread.
//
// It has no write-ahead log, for the Raft log is one: what is not in a table yet is lost with the
// process, and applied again. Of the catalogue (MANIFEST) that a crash left it shows only what
// counts.
//
// LevelDB also compacts a table that some hundred reads went past to another one. Where keys are
// written in no order, and each write looks for what it replaces, that merges every new table with
// all that there is, as soon as it is written. Such compactions wait until there is another reason:
// a full memtable, or more tables or bytes in a level than there should be (LevelDB's doc/impl.md).
//
// All members fill their memtables at the same moment. Writing one out takes a core for 100 ms, and
// whoever waits for a majority then waits for that. So tables are written with rests while there is
// time enough.
//
// LevelDB writes nothing more once a write of its has failed. On a full disk it is let wait
// instead, in the middle of a table, while reads go on.

#include <leveldb/env.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>

#include "kvstore/mvcc/rests.h"

namespace kvstore {

class TablesEnv final : public leveldb::EnvWrapper {
  public:
    // `target`: not owned.
    explicit TablesEnv(leveldb::Env* target) : EnvWrapper(target) {}

    leveldb::Status NewWritableFile(const std::string& name, leveldb::WritableFile** out) override;
    leveldb::Status NewSequentialFile(const std::string& name,
                                      leveldb::SequentialFile** out) override;
    leveldb::Status NewRandomAccessFile(const std::string& name,
                                        leveldb::RandomAccessFile** out) override;
    leveldb::Status RemoveFile(const std::string& name) override;
    void Schedule(void (*function)(void*), void* argument) override;

    // From now on what finds the disk full waits until `make_room` says that it made some, or there
    // is some. LevelDB's thread calls it; may be null.
    void be_patient(std::function<bool()> make_room);
    // Whether something waits like that.
    bool lacks_room() const { return lacks_room_; }
    // It waits no more, and fails; so does all that is written to a full disk from now on.
    void lose_patience() { patient_ = false; }
    bool is_patient() const { return patient_; }
    // Of the tables that are being written: they take the place of others, which are still there.
    std::uint64_t half_written() const { return half_written_; }
    // While it is set, no table is removed. LevelDB tries again after its next merge.
    void keep_tables(bool keeps) { keeps_tables_ = keeps; }
    // How often LevelDB has switched to a new memtable in a call of the calling thread.
    static std::uint64_t own_memtable_switches();
    // How often the calling thread has opened or read a table. Only that can make a read fail.
    static inline thread_local std::uint64_t own_table_reads = 0;

    // Both are asked on LevelDB's thread, and may ask LevelDB.
    struct Policy {
        // What is scheduled waits unless there is a reason: a level has more than it should.
        std::function<bool()> too_much;
        // Others are at work, and nobody waits for what is written. Null: never.
        std::function<bool()> may_rest;
    };
    // Nothing that is scheduled runs before hold_back() or let_go(). For the opening of LevelDB,
    // which starts a pending compaction before a policy can ask it anything.
    void park();
    // From now on.
    void hold_back(Policy policy);
    // The policy is asked again about what waits.
    void reconsider();
    // Nothing waits any more, and nobody is asked: before LevelDB is closed.
    void let_go();

    // While there is one, nothing waits: for compactions that are asked for.
    class Unheld {
      public:
        explicit Unheld(TablesEnv& env) : env_(env) { env_.count_unheld(1); }
        ~Unheld() { env_.count_unheld(-1); }
        Unheld(const Unheld&) = delete;
        Unheld& operator=(const Unheld&) = delete;

      private:
        TablesEnv& env_;
    };

  private:
    struct Work {
        void (*function)(void*) = nullptr;
        void* argument = nullptr;
    };

    class Output;

    leveldb::Status patiently(const std::function<leveldb::Status()>& write);
    static void run(void* env);
    void run_or_hold();
    bool may_rest();
    bool ask(std::unique_lock<std::mutex>& lock, const std::function<bool()>& question);
    void count_unheld(int change);
    // Puts what waits back on LevelDB's thread.
    void release(std::unique_lock<std::mutex> lock);

    std::function<bool()> make_room_;
    std::atomic<bool> keeps_tables_ = false;
    std::atomic<bool> patient_ = false;
    std::atomic<bool> lacks_room_ = false;
    std::atomic<std::uint64_t> half_written_ = 0;
    std::mutex mutex_;
    std::condition_variable asked_;
    Policy policy_;  // no too_much: nothing waits
    int unheld_ = 0;
    bool memtable_is_full_ = false;  // and to be written out
    // LevelDB schedules nothing before what it scheduled last has run.
    Work work_;
    bool is_parked_ = false;
    bool waits_ = false;
    bool asks_ = false;  // one of the policy's questions
    // On LevelDB's thread.
    Rests rests_{[this] { return may_rest(); },
                 [this](Rests::Micros time) {
                     target()->SleepForMicroseconds(static_cast<int>(time.count()));
                 }};
};

}  // namespace kvstore
