#include "net/long_headers.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "base/bytes.h"

namespace net {
namespace {

constexpr std::size_t kHead = 9;
constexpr std::size_t kMaxFrame = 16 << 10;  // no client is told that it may send larger ones
constexpr char kHeaders = 1;
constexpr char kContinuation = 9;
constexpr char kEndStream = 1;
constexpr char kEndHeaders = 4;
constexpr char kPadded = 8;
constexpr char kPriority = 32;

// Values of more encoded bytes are taken out. None of them fits into the table of fields that the
// peers share (4096 bytes), be it in Huffman's code.
constexpr std::size_t kLong = 16 << 10;
// Too long for that table, too: what the decoder is told to put into it empties it, as the real one
// would.
constexpr std::size_t kFiller = 4200;

std::size_t length_of(std::string_view head) {
    return static_cast<std::uint32_t>(base::load_be<std::int32_t>(head.data())) >> 8;
}

bool begins_long_block(std::string_view head) {
    return head[3] == kHeaders && (head[4] & kEndHeaders) == 0;
}

// By the lengths of their codes; codes of one length count up with the bytes (RFC 7541, appendix
// B).
constexpr std::array<std::uint8_t, 256> kCodeLengths = {
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28,  //
    28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,  //
    6,  10, 10, 12, 13, 6,  8,  11, 10, 10, 8,  11, 8,  6,  6,  6,   //
    5,  5,  5,  6,  6,  6,  6,  6,  6,  6,  7,  8,  15, 6,  12, 10,  //
    13, 6,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,   //
    7,  7,  7,  7,  7,  7,  7,  7,  8,  7,  8,  13, 19, 13, 14, 6,   //
    15, 5,  6,  5,  6,  5,  6,  6,  6,  5,  7,  7,  6,  6,  6,  5,   //
    6,  7,  6,  5,  5,  6,  7,  7,  7,  7,  7,  15, 11, 14, 13, 28,  //
    20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23,  //
    24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,  //
    22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23,  //
    21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,  //
    26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,  //
    19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,  //
    20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23,  //
    26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
};
constexpr std::size_t kLongestCode = 30;

struct Codes {
    std::array<std::uint32_t, kLongestCode + 1> first{};  // the first code of each length
    std::array<std::uint32_t, kLongestCode + 1> count{};
    std::array<std::uint32_t, kLongestCode + 1> place{};  // of its byte
    std::array<char, 256> bytes{};                        // by their codes

    Codes() {
        for (const std::uint8_t length : kCodeLengths)
            ++count[length];
        std::uint32_t code = 0, at = 0;
        for (std::size_t length = 1; length <= kLongestCode; ++length) {
            code = (code + count[length - 1]) << 1;
            first[length] = code;
            place[length] = at;
            for (std::size_t byte = 0; byte < kCodeLengths.size(); ++byte)
                if (kCodeLengths[byte] == length) bytes[at++] = static_cast<char>(byte);
        }
    }
};

// Reads the representation of fields (RFC 7541, section 6). False, and nothing read, at the end.
struct Reader {
    std::string_view in;

    bool number(int prefix, std::size_t* out) {
        if (in.empty()) return false;
        const std::size_t most = (std::size_t{1} << prefix) - 1;
        *out = static_cast<unsigned char>(in.front()) & most;
        in.remove_prefix(1);
        if (*out < most) return true;
        for (int shift = 0; shift <= 28 && !in.empty(); shift += 7) {
            const auto byte = static_cast<unsigned char>(in.front());
            in.remove_prefix(1);
            *out += std::size_t{byte & 0x7FU} << shift;
            if (byte < 0x80) return true;
        }
        return false;
    }
    bool text(bool* is_huffman, std::string_view* out) {
        std::size_t length = 0;
        if (in.empty()) return false;
        *is_huffman = (in.front() & 0x80) != 0;
        if (!number(7, &length) || length > in.size()) return false;
        *out = in.substr(0, length);
        in.remove_prefix(length);
        return true;
    }
};

void append_text(std::string* out, std::string_view text) {
    constexpr std::size_t kMost = 127;
    if (text.size() < kMost) {
        out->push_back(static_cast<char>(text.size()));
    } else {
        out->push_back(kMost);
        base::append_varint(out, text.size() - kMost);
    }
    out->append(text);
}

void append_frame(std::string* out, char type, int flags, std::string_view stream,
                  std::string_view payload) {
    for (const int shift : {16, 8, 0})
        out->push_back(static_cast<char>(payload.size() >> shift));
    out->push_back(type);
    out->push_back(static_cast<char>(flags));
    out->append(stream).append(payload);
}

}  // namespace

std::optional<std::string> LongHeaders::decode_huffman(std::string_view bytes, std::size_t most) {
    static const Codes codes;
    std::string out;
    std::uint32_t code = 0;
    std::size_t length = 0;
    for (const char byte : bytes) {
        for (int bit = 7; bit >= 0; --bit) {
            code = code << 1 | (static_cast<unsigned char>(byte) >> bit & 1U);
            if (++length > kLongestCode) return std::nullopt;
            const std::uint32_t behind = code - codes.first[length];
            if (code < codes.first[length] || behind >= codes.count[length]) continue;
            out.push_back(codes.bytes[codes.place[length] + behind]);
            if (out.size() >= most) return out;
            code = 0;
            length = 0;
        }
    }
    // The last byte is filled up with ones.
    if (length > 7 || code != (1U << length) - 1) return std::nullopt;
    return out;
}

std::string_view LongHeaders::next(std::string_view* in) {
    at_frame_ = false;
    if (passes_all_) return std::exchange(*in, {});
    if (gathering_) return gather(in);
    if (!held_.empty()) {
        const std::size_t n = std::min(kHead - held_.size(), in->size());
        held_.append(in->substr(0, n));
        in->remove_prefix(n);
        if (held_.size() < kHead) return {};
        out_ = std::exchange(held_, {});
        if (begins_long_block(out_)) {
            raw_ = std::move(out_);
            return gather(in);
        }
        skip_ = length_of(out_);
        at_frame_ = true;
        return out_;
    }
    const std::string_view all = *in;
    std::size_t passed = 0;
    for (;;) {
        const std::size_t n = std::min(skip_, all.size() - passed);
        skip_ -= n;
        passed += n;
        const std::string_view rest = all.substr(passed);
        if (rest.empty()) break;
        if (rest.size() < kHead) {
            held_ = rest;
            *in = {};
            return all.substr(0, passed);
        }
        if (begins_long_block(rest)) {
            if (passed == 0) return gather(in);
            break;
        }
        constexpr char kDataFrame = 0, kPriorityFrame = 2;
        if (passed > 0 && (rest[3] == kDataFrame || rest[3] == kPriorityFrame)) break;
        at_frame_ = at_frame_ || passed == 0;
        skip_ = kHead + length_of(rest);
    }
    in->remove_prefix(passed);
    return all.substr(0, passed);
}

std::string_view LongHeaders::gather(std::string_view* in) {
    gathering_ = true;
    for (;;) {
        const std::string_view frame = std::string_view(raw_).substr(frame_);
        std::size_t whole = kHead;
        if (frame.size() >= kHead) {
            const bool continues = frame_ == 0 || (frame[3] == kContinuation &&
                                                   frame.substr(5, 4) == raw_.substr(5, 4));
            if (!continues || length_of(frame) > kMaxFrame || raw_.size() > 2 * limit_ + kMaxFrame)
                return give_up();
            whole += length_of(frame);
        }
        if (frame.size() < whole) {
            if (in->empty()) return {};
            const std::size_t n = std::min(whole - frame.size(), in->size());
            raw_.append(in->substr(0, n));
            in->remove_prefix(n);
            continue;
        }
        const bool is_last = (frame[4] & kEndHeaders) != 0;
        frame_ += whole;
        if (is_last) return finish();
    }
}

// nghttp2 says what is wrong with it.
std::string_view LongHeaders::give_up() {
    passes_all_ = true;
    out_ = std::exchange(raw_, {});
    return out_;
}

std::string_view LongHeaders::finish() {
    gathering_ = false;
    frame_ = 0;
    values_.clear();
    out_ = std::exchange(raw_, {});
    std::string block;
    std::string_view rest = out_;
    while (!rest.empty()) {
        std::string_view payload = rest.substr(kHead, length_of(rest));
        if (rest[3] == kHeaders) {
            std::size_t padding = 0;
            if ((rest[4] & kPadded) != 0 && !payload.empty()) {
                padding = static_cast<unsigned char>(payload.front());
                payload.remove_prefix(1);
            }
            const std::size_t priority = (rest[4] & kPriority) != 0 ? 5 : 0;
            if (payload.size() < padding + priority) return out_;
            payload = payload.substr(priority, payload.size() - priority - padding);
        }
        block += payload;
        rest.remove_prefix(kHead + length_of(rest));
    }
    std::string shorter;
    if (!rewrite(block, &shorter)) return out_;
    const std::string stream = out_.substr(5, 4);
    const int flags = out_[4] & kEndStream;
    std::string frames;
    std::string_view left = shorter;
    for (char type = kHeaders; type == kHeaders || !left.empty(); type = kContinuation) {
        const std::string_view piece = left.substr(0, kMaxFrame);
        left.remove_prefix(piece.size());
        append_frame(&frames, type,
                     (type == kHeaders ? flags : 0) | (left.empty() ? kEndHeaders : 0), stream,
                     piece);
    }
    out_ = std::move(frames);
    return out_;
}

// False: the block is damaged.
bool LongHeaders::rewrite(std::string_view block, std::string* out) {
    Reader r{block};
    while (!r.in.empty()) {
        const std::string_view before = r.in;
        const auto copy = [&] { out->append(before.substr(0, before.size() - r.in.size())); };
        const auto kind = static_cast<unsigned char>(r.in.front());
        std::size_t index = 0;
        const bool is_indexed = kind >= 0x80;
        const bool is_kept = !is_indexed && kind >= 0x40;  // in the table of fields
        const bool is_size = !is_indexed && !is_kept && kind >= 0x20;
        if (!r.number(is_indexed ? 7 : is_kept ? 6 : is_size ? 5 : 4, &index)) return false;
        if (is_indexed || is_size) {
            copy();
            continue;
        }
        std::string_view name, value;
        bool is_huffman = false;
        if (index == 0 && !r.text(&is_huffman, &name)) return false;
        const bool has_long_name = name.size() > kLong;
        if (has_long_name) {
            out->push_back(static_cast<char>(kind));
            append_text(out, "x");
        } else {
            copy();
        }
        const std::string_view at_value = r.in;
        if (!r.text(&is_huffman, &value)) return false;
        if (!has_long_name && value.size() <= kLong) {
            out->append(at_value.substr(0, at_value.size() - r.in.size()));
            continue;
        }
        std::optional<std::string> text;
        if (has_long_name)
            text.emplace(limit_ + 1, 'x');
        else if (is_huffman)
            text = decode_huffman(value, limit_ + 1);
        else
            text = std::string(value.substr(0, limit_ + 1));
        if (!text) return false;
        std::string stands_for_it = '\0' + std::to_string(values_.size()) + ' ';
        if (is_kept) stands_for_it.resize(kFiller, ' ');
        append_text(out, stands_for_it);
        values_.push_back(std::make_unique<const std::string>(std::move(*text)));
    }
    return true;
}

std::unique_ptr<const std::string> LongHeaders::take(std::string_view value) {
    if (values_.empty() || !value.starts_with('\0')) return nullptr;
    std::size_t number = values_.size();
    std::from_chars(value.data() + 1, value.data() + value.size(), number);
    return number < values_.size() ? std::move(values_[number]) : nullptr;
}

}  // namespace net
