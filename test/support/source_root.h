#pragma once
// The checkout's directory. Only one file is compiled with it, so checkouts share the other
// objects.

#include <string>

std::string source_root();
