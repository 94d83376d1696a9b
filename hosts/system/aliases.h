#pragma once
// The short names of the namespaces that most commands use.

#include <filesystem>

namespace boost::json {}
namespace etcdserverpb {}

namespace tools {

namespace fs = std::filesystem;
namespace json = boost::json;
namespace pb = etcdserverpb;

}  // namespace tools
