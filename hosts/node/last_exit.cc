#include "hosts/node/last_exit.h"

#include <unistd.h>

#include "base/file.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/process_probes.h"

namespace tools {

namespace {

// What follows `mark` in `line`, or "".
std::string text_after(const std::string& line, std::string_view mark) {
    const std::size_t at = line.find(mark);
    return at == line.npos ? "" : line.substr(at + mark.size());
}

// The level follows the time.
bool is_critical(const std::string& line) {
    const std::size_t at = line.find(" C ");
    return at != line.npos && at > 0 && (line[at - 1] == 'Z' || std::isdigit(line[at - 1]) != 0);
}

}  // namespace

void save_fatal_error(const std::string& host_directory, const std::string& error) {
    const std::string path = host_directory + "/" + kLastErrorFile;
    if (error.empty())
        ::unlink(path.c_str());
    else
        (void)base::write_file_atomic(path, error, 0600);
}

std::string saved_fatal_error(const std::string& host_directory) {
    return base::read_file(host_directory + "/" + kLastErrorFile).value_or("");
}

std::string fatal_error_in_log(std::string_view log) {
    std::string out;
    bool is_in_report = false;
    for (const std::string& line : lines_of(log)) {
        // The journal puts "coxswain[PID]: " before each line.
        const std::string error = line.starts_with("coxswain: ")
                                      ? text_after(line, "coxswain: ")
                                      : text_after(line, "]: coxswain: ");
        if (!error.empty())
            out = error;
        else if (is_critical(line) && !is_in_report)
            out = text_after(line, " C ");
        // The server has outlived a child's crash, or has started again.
        else if (line.find(" main: ") != line.npos || line.find(" supervisor: ") != line.npos)
            out.clear();
        is_in_report = is_critical(line);
    }
    return out;
}

std::string last_fatal_error(const MasterHost& host) {
    const std::string saved = saved_fatal_error(host.files().directory());
    if (!saved.empty()) return with_port_holders(saved);
    return with_port_holders(fatal_error_in_log(has_systemd() ? host.recent_log().value_or("")
                                                              : read_tail(host.state() + "/log")));
}

}  // namespace tools
