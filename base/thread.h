#pragma once
// What every thread of ours does before it works.

#include <string_view>

namespace base {

// Gives the calling thread a second stack, on which the crash handler (base/crash.h) can report an
// overflow of the first. Unless `name` is empty, its first 15 characters name the thread in ps, gdb
// and crash reports. Later calls on the same thread do nothing.
void init_thread(std::string_view name);

}  // namespace base
