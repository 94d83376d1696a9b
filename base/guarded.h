#pragma once
// Guarded: a value that several threads share, and that can be reached only under its lock.

#include <mutex>
#include <utility>

namespace base {

template <class T>
class Guarded {
  public:
    // Holds the lock. Never keep one across a co_await, or a reference into the value beyond it.
    class Access {
      public:
        T* operator->() const { return value_; }
        T& operator*() const { return *value_; }

      private:
        friend class Guarded;
        Access(std::mutex& mutex, T* value) : lock_(mutex), value_(value) {}

        std::scoped_lock<std::mutex> lock_;
        T* value_;
    };

    Guarded() = default;
    explicit Guarded(T value) : value_(std::move(value)) {}

    Access lock() { return {mutex_, &value_}; }

  private:
    std::mutex mutex_;
    T value_;
};

}  // namespace base
