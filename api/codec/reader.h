#pragma once
// Reader: JSON text, token by token, in one pass and without a tree. The first fault sticks: after
// it every step fails, and `error()` tells it in the words of Go's encoding/json. Pure.

#include <string>
#include <string_view>

#include "api/budget.h"
#include "api/codec/json.h"

namespace api::codec {

class Reader {
  public:
    enum class Kind { kNull, kBool, kNumber, kString, kArray, kObject, kBad };

    // Each member, element and string that it takes draws on `budget`, where given.
    explicit Reader(std::string_view text, int max_depth = kMaxJsonDepth, Budget* budget = nullptr)
        : text_(text), max_depth_(max_depth), budget_(budget) {}

    // What comes next, blanks skipped.
    Kind peek();
    // Each takes the value that peek() announced.
    bool take_null();
    bool take_bool(bool* out);
    // The number as it is written; checked to be one.
    bool take_number(std::string_view* out);
    // Unescaped; what is not UTF-8 becomes U+FFFD. `out` is replaced.
    bool take_string(std::string* out);
    // The same without a copy. The result is valid until the next string or key is taken.
    bool take_string(std::string_view* out);
    // Enters '{' or '['; at most `max_depth` deep.
    bool enter();
    // In an object: the next key with its ':'; false at its end ('}' is taken) or on a fault.
    bool next_key(std::string* key, bool* first);
    bool next_key(std::string_view* key, bool* first);
    // Budget::draw_key(), unless the object is within an array.
    bool draw_key(std::size_t members, std::string_view key);
    // In an array: whether another element follows; false at its end or on a fault.
    bool next_element(bool* first);
    // Takes any value; its text is `out`, where given.
    bool skip(std::string_view* out = nullptr);
    // Takes any value and appends it without blanks. Numbers stay as they are written; those that
    // no double is as large as are a fault.
    enum class Escapes : bool { kFewest, kAsWritten };
    bool copy_compact(std::string* out, Escapes escapes = Escapes::kFewest);
    // Nothing but blanks is left.
    bool at_end();

    bool failed() const { return !error_.empty(); }
    const std::string& error() const { return error_; }
    std::size_t position() const { return at_; }

  private:
    bool fail(std::string message);
    // "invalid character 'x' `where`", or the unexpected end.
    bool fail_here(std::string_view where);
    bool draw_element();
    void skip_blanks();
    // Takes the next value if compact_length() accepts it. Empty otherwise.
    std::string_view take_compact(Escapes escapes);
    void copy_string(std::string* out, std::string_view value, Escapes escapes) const;
    bool take_word(std::string_view word);
    bool scan_string(bool* plain);
    bool unescape(std::string_view raw, std::string* out);

    std::string_view text_;
    int max_depth_;
    Budget* budget_;
    std::size_t at_ = 0;
    int depth_ = 0;
    int arrays_ = 0;  // of those levels
    // A scan that declines has been in vain, so nested values could make the time quadratic.
    int scans_to_decline_ = 4;
    bool was_repaired_ = false;  // the latest string that was unescaped is not valid Unicode
    std::string_view written_;  // the latest string or key, as it is between its quotes
    std::string unescaped_;
    std::string error_;
};

// The nearest double to a number of JSON; false when it is larger than all of them.
bool read_double(std::string_view number, double* out);
// What Go says of such a number.
std::string too_large(std::string_view number);
// Appends `text` as a JSON string with its quotes; what is not UTF-8 becomes U+FFFD.
void append_json_string(std::string* out, std::string_view text);
void append_utf8(std::string* out, char32_t c);

}  // namespace api::codec
