#pragma once
// Of<T>: a library's type as an opaque value. `Name` is what expressions call it.

#include <memory>
#include <string_view>

#include "api/schema/cel/value.h"

namespace api::cel {

template <class T, const char* Name>
class Of final : public Opaque {
  public:
    explicit Of(T v) : value_(std::move(v)) {}
    std::string_view type_name() const override { return Name; }
    bool equals(const Opaque& other) const override {
        return value_ == static_cast<const Of&>(other).value_;
    }

    static Value make(T v) { return Value::OpaquePtr(std::make_shared<const Of>(std::move(v))); }
    // Of a value that is one.
    static const T& get(const Value& v) { return static_cast<const Of*>(v.opaque())->value_; }

  private:
    T value_;
};

}  // namespace api::cel
