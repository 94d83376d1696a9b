#pragma once
// Terminal: standard input and output as a full screen, with unbuffered keys. The destructor
// restores what was there. One at a time, on one thread.

#include <termios.h>

#include <string>
#include <vector>

#include "tools/coxctl/top/view.h"

namespace top {

class Terminal {
  public:
    // Whether both standard input and output are a terminal that can show a full screen.
    static bool is_available();

    Terminal();
    ~Terminal();
    Terminal(const Terminal&) = delete;
    Terminal& operator=(const Terminal&) = delete;

    static Size size();
    // The keys that were pressed since the last call. Does not wait.
    static std::string keys();
    // Replaces the screen's contents. The lines must fit.
    void draw(const std::vector<Line>& lines) const;

  private:
    termios original_{};
    bool uses_color_;
};

}  // namespace top
