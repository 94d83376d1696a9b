#pragma once
// Result<T>: a value or an Error, with the member names of C++23's std::expected, so that it can
// become an alias. TRY(decl, expr) declares `decl` from expr's value or returns its error; CO_TRY
// is the same inside a coroutine.
//
//     TRY(auto file, open(path));
//     CO_TRY(auto answer, co_await client.range(std::move(request)));
//     TRY_VOID(check(x));

#include <new>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/error.h"

namespace base {

// What carries an Error into any Result<T>.
struct Unexpected {
    Error error;
};
inline Unexpected unexpected(Error e) {
    return Unexpected{std::move(e)};
}

// Aborts: a Result was asked for what it does not hold. Null: it holds a value.
[[noreturn]] void misread_result(const Error* held);

// A union: std::variant has the compiler make some hundred functions for each T.
template <class T>
class [[nodiscard]] Result {
  public:
    using value_type = T;

    Result(T value) : value_(std::move(value)), has_value_(true) {}  // NOLINT: implicit on purpose
    Result(const Error& error) : error_(error) {}
    Result(Error&& error) : error_(std::move(error)) {}
    Result(Unexpected u) : error_(std::move(u.error)) {}
    template <class U>
    requires(std::is_convertible_v<U&&, T> && !std::is_same_v<std::remove_cvref_t<U>, Result> &&
             !std::is_same_v<std::remove_cvref_t<U>, Error> &&
             !std::is_same_v<std::remove_cvref_t<U>, Unexpected> &&
             !std::is_same_v<std::remove_cvref_t<U>, T>) Result(U&& value)
        : has_value_(true) {
        std::construct_at(std::addressof(value_), std::forward<U>(value));
    }

    Result(const Result& other) requires std::is_copy_constructible_v<T> { make_from(other); }
    Result(Result&& other) noexcept { make_from(std::move(other)); }
    Result& operator=(Result other) noexcept {
        destroy();
        make_from(std::move(other));
        return *this;
    }
    ~Result() { destroy(); }

    bool has_value() const { return has_value_; }
    explicit operator bool() const { return has_value_; }

    // CHECKs that there is a value.
    T& value() & { return check_value(), value_; }
    const T& value() const& { return check_value(), value_; }
    T&& value() && { return check_value(), std::move(value_); }
    T& operator*() & { return value(); }
    const T& operator*() const& { return value(); }
    T&& operator*() && { return std::move(*this).value(); }
    T* operator->() { return &value(); }
    const T* operator->() const { return &value(); }
    template <class U>
    T value_or(U&& other) const& {
        return has_value() ? value() : static_cast<T>(std::forward<U>(other));
    }

    // CHECKs that there is an error.
    Error& error() & { return check_error(), error_; }
    const Error& error() const& { return check_error(), error_; }
    Error&& error() && { return check_error(), std::move(error_); }

  private:
    template <class Other>
    void make_from(Other&& other) {
        has_value_ = other.has_value_;
        if (has_value_)
            ::new (std::addressof(value_)) T(std::forward<Other>(other).value_);
        else
            ::new (&error_) Error(std::forward<Other>(other).error_);
    }
    void destroy() { has_value_ ? value_.~T() : error_.~Error(); }
    void check_value() const {
        if (!has_value_) misread_result(&error_);
    }
    void check_error() const {
        if (has_value_) misread_result(nullptr);
    }

    union {
        T value_;
        Error error_;
    };
    bool has_value_ = false;
};

template <>
class [[nodiscard]] Result<void> {
  public:
    using value_type = void;

    Result() : error_(std::nullopt) {}
    Result(const Error& error) : error_(error) {}
    Result(Error&& error) : error_(std::move(error)) {}
    Result(Unexpected u) : error_(std::move(u.error)) {}

    bool has_value() const { return !error_; }
    explicit operator bool() const { return has_value(); }
    void value() const {
        if (error_) misread_result(&*error_);
    }
    void operator*() const { value(); }
    Error& error() & { return check_error(), *error_; }
    const Error& error() const& { return check_error(), *error_; }
    Error&& error() && { return check_error(), std::move(*error_); }

  private:
    void check_error() const {
        if (!error_) misread_result(nullptr);
    }

    std::optional<Error> error_;
};

using Status = Result<void>;

}  // namespace base

#define BASE_CONCAT_(a, b) a##b
#define BASE_CONCAT(a, b) BASE_CONCAT_(a, b)
#define BASE_TRY_(tmp, decl, ret, ...)                  \
    auto tmp = (__VA_ARGS__);                           \
    if (!tmp) [[unlikely]]                              \
        ret ::base::unexpected(std::move(tmp).error()); \
    decl = std::move(tmp).value()
#define BASE_TRY_VOID_(tmp, ret, ...)                       \
    do {                                                    \
        auto tmp = (__VA_ARGS__);                           \
        if (!tmp) [[unlikely]]                              \
            ret ::base::unexpected(std::move(tmp).error()); \
    } while (false)

#define TRY(decl, ...) BASE_TRY_(BASE_CONCAT(try_, __LINE__), decl, return, __VA_ARGS__)
#define TRY_VOID(...) BASE_TRY_VOID_(BASE_CONCAT(try_, __LINE__), return, __VA_ARGS__)
#define CO_TRY(decl, ...) BASE_TRY_(BASE_CONCAT(try_, __LINE__), decl, co_return, __VA_ARGS__)
#define CO_TRY_VOID(...) BASE_TRY_VOID_(BASE_CONCAT(try_, __LINE__), co_return, __VA_ARGS__)
