#include "test/support/source_root.h"

std::string source_root() {
    return SOURCE_ROOT;
}
