#pragma once
// Field: a value in a YAML file that knows its line. Reading never fails on the spot: a wrong value
// reads as the default, and the file keeps the first error.

#include <boost/json/value.hpp>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace simulate {

namespace json = boost::json;

class Field {
  public:
    // The root of a file with one document. Blocking.
    static base::Result<Field> read(const std::string& file);
    // The same for a value that the program has built. Errors call it `name`.
    static Field of(json::value root, const std::string& name);
    // The first error of any field of the file: "FILE:LINE: PATH: MESSAGE".
    base::Status status() const;

    // Whether it is present and not null.
    explicit operator bool() const { return value_ != nullptr && !value_->is_null(); }
    const json::value& value() const;
    // "FILE:LINE: PATH". An absent field has the line of its parent.
    std::string origin() const;
    void fail(std::string_view message) const;
    template <class T>
    T take(base::Result<T> result) const {
        if (result) return std::move(*result);
        fail(result.error().message);
        return {};
    }

    Field operator[](const std::string& key) const;
    // The same, but its absence is an error.
    Field required(const std::string& key) const;
    // It must be a map with no other keys.
    void allow(const std::vector<std::string_view>& keys) const;
    // A value that is not a list is its own only item.
    std::vector<Field> items() const;

    std::string text(const std::string& otherwise = {}) const;
    std::int64_t integer(std::int64_t min, std::int64_t max, std::int64_t otherwise = 0) const;
    // From 0 to a billion.
    double number(double otherwise = 0) const;
    bool boolean() const;
    base::Millis duration(base::Millis otherwise = {}) const;
    json::object map() const;
    // Of an existing file or directory. It is written relative to this file.
    std::string path() const;

  private:
    struct File;
    Field child(const json::value* value, const std::string& suffix) const;

    std::shared_ptr<File> file_;
    const json::value* value_ = nullptr;
    std::string path_;  // ".steps[0].at"
};

// A duration of at most a year, which may begin with days: "2d12h". InvalidArgument names `what`.
base::Result<base::Millis> parse_scenario_time(const char* what, const std::string& text);

}  // namespace simulate
