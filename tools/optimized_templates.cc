// Only for the sanitized builds, which are unoptimized: the library code that they run most, with
// optimization and with the same sanitizers. tools/meson.build links it first.

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

// These instantiate what the programs instantiate anyway, and specialize nothing.
// NOLINTBEGIN(bugprone-std-namespace-modification)
template class std::allocator<char>;
template class std::basic_string<char>;
template std::string::basic_string(const char*, const std::allocator<char>&);
template class std::basic_string_view<char>;
template class std::vector<std::string>;
template struct std::equal_to<std::string>;
template struct std::less<std::string>;
template struct std::less<std::string_view>;
template class std::_Sp_counted_base<>;
template class std::__shared_count<>;
// NOLINTEND(bugprone-std-namespace-modification)

namespace {

// A program defines all of its commands and flags at each start.
[[gnu::used]] CLI::Option* (CLI::App::*const kAddOption)(std::string, CLI::callback_t, std::string,
                                                         bool, std::function<std::string()>) =
    &CLI::App::add_option;
[[gnu::used]] CLI::App* (CLI::App::*const kAddSubcommand)(std::string,
                                                          std::string) = &CLI::App::add_subcommand;

}  // namespace
