// What nearly every file of api/, api/schema/ and api/kinds/ includes, compiled once a library: without it
// each takes three times as long.
#include <fmt/format.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <boost/json.hpp>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/codec/json.h"
#include "api/object.h"
#include "base/result.h"
