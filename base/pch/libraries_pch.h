#pragma once
// The library headers that most units include. tools/run_compiler precompiles them.

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <google/protobuf/extension_set.h>
#include <google/protobuf/generated_message_reflection.h>
#if __has_include(<google/protobuf/map_field_inl.h>)
#include <google/protobuf/map_field_inl.h>
#endif
#include <google/protobuf/message.h>
#include <algorithm>
#include <boost/algorithm/string.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/json.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <deque>
#include <filesystem>
#include <fstream>
#include <future>
#include <set>
