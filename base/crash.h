#pragma once
// Crash reports. docs/troubleshooting.md shows one.

namespace base {

// From now on a fatal signal logs its name, the thread, the thread's activity (base/activity.h) and
// a backtrace, and then ends the process by that signal. A failed CHECK or assertion raises
// SIGABRT, and so does an uncaught exception, after its message has been logged.
//
// A stack overflow is reported on the calling thread, and on those that have called init_thread().
// Call it once, before the first thread starts. `program` is argv[0].
void install_crash_handler(const char* program);

}  // namespace base
