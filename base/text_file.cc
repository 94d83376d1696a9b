#include "base/text_file.h"

#include <boost/locale/encoding_utf.hpp>

#include "base/file.h"

namespace base {

std::string to_utf8(std::string text) {
    if (text.starts_with("\xEF\xBB\xBF")) return text.substr(3);
    const bool is_little = text.starts_with("\xFF\xFE");
    if (!is_little && !text.starts_with("\xFE\xFF")) return text;
    const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
    std::u16string wide;
    for (std::size_t i = 2; i + 1 < text.size(); i += 2)
        wide += static_cast<char16_t>(is_little ? byte(i + 1) << 8 | byte(i)
                                                : byte(i) << 8 | byte(i + 1));
    return boost::locale::conv::utf_to_utf<char>(wide);
}

Result<std::string> read_text(const std::string& path) {
    TRY(std::string bytes, read_file(path));
    return to_utf8(std::move(bytes));
}

}  // namespace base
