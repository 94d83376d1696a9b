#pragma once
// The memory that a member's responses may occupy, from the first record that is read until the
// client has received the last byte. It is local to the member, and never affects what a command
// changes. docs/limits.md states the rules.

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>

#include "base/error.h"

namespace kvstore {

// The error of a read whose response exceeds its budget.
base::Error response_too_large();
// The same for a request that may have changed keys. `outcome` says what took effect.
base::Error response_too_large_after(const std::string& outcome);

// Shared by all responses of a member, and owned by shared_ptr. Any thread.
class ResponseMemory : public std::enable_shared_from_this<ResponseMemory> {
  public:
    // A response up to this size is not counted.
    static constexpr std::size_t kUncountedBytes = std::size_t{32} << 10;
    // A response up to this size may exceed the limit by half, so that large ones cannot starve it.
    static constexpr std::size_t kSmallBytes = std::size_t{4} << 20;
    // Protobuf cannot encode a message of 2 GiB.
    static constexpr std::size_t kLargestBytes = std::size_t{2040} << 20;

    explicit ResponseMemory(std::size_t limit_bytes) : limit_bytes_(limit_bytes) {}

    std::size_t limit_bytes() const { return limit_bytes_; }
    std::size_t used_bytes() const { return used_bytes_; }

    // Counts `bytes`, which a budget has paid for, until their last reference is dropped.
    std::shared_ptr<const std::string> hold(std::string bytes);

  private:
    friend class ResponseBudget;

    const std::size_t limit_bytes_;
    std::atomic<std::size_t> used_bytes_ = 0;
};

// The part of that memory that one response has taken. Destroying it returns that part. One thread
// at a time.
class ResponseBudget {
  public:
    // With a null `memory`, it is spent from the start: for a response that nobody waits for.
    explicit ResponseBudget(std::shared_ptr<ResponseMemory> memory);
    ~ResponseBudget();
    ResponseBudget(ResponseBudget&& other) noexcept = default;
    ResponseBudget& operator=(ResponseBudget&&) = delete;

    // The cost of a record as a message object, which is later encoded again.
    static constexpr std::size_t decoded_cost(std::size_t record_bytes) {
        return (2 * record_bytes) + 192;
    }

    // False if the bytes do not fit. The budget is then spent, and every later call fails too.
    [[nodiscard]] bool take(std::size_t bytes);
    // For bytes that were taken, and that the response no longer contains.
    void give_back(std::size_t bytes);
    bool is_spent() const { return is_spent_; }

  private:
    std::shared_ptr<ResponseMemory> memory_;
    std::size_t taken_bytes_ = 0;
    std::size_t reserved_bytes_ = 0;  // of memory_; in steps, to keep the shared counter cold
    bool is_spent_;
};

}  // namespace kvstore
