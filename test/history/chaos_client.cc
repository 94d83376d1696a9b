// The clients of kvstore/history/ as a program, for tests that inject their own faults.
//
// It prints "running" after the first write. The faults must have ended when the time is over. It
// then prints a line of counts as JSON, and exits with 1 after the violations, if there are any.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <fstream>
#include <iostream>

#include "base/blocking.h"
#include "kvstore/history/clients.h"

namespace {

int judge(const history::Recording& recording, const std::string& dump) {
    int code = 0;
    for (const auto& violations :
         {history::check_linearizable(recording.operations),
          history::check_no_write_is_lost(recording), history::check_watches(recording)})
        for (const std::string& violation : violations) {
            std::cerr << violation << '\n';
            code = 1;
        }
    if (code != 0) {
        std::ofstream out(dump);
        for (const auto& operation : recording.operations)
            out << to_string(operation) << '\n';
    }
    std::size_t responses = 0;
    for (const auto& watch : recording.watches)
        responses += watch.responses.size();
    fmt::print("{{\"operations\":{},\"watch_responses\":{}}}\n", recording.operations.size(),
               responses);
    return code;
}

}  // namespace

int main(int argc, char** argv) {
    history::ClientOptions options;
    std::vector<std::string> endpoints;
    int seconds = 0;
    std::string dump;
    CLI::App app("Records and checks the history of a datastore's clients.");
    app.add_option("--endpoint", endpoints, "HOST:PORT, without TLS.")->required();
    app.add_option("--seconds", seconds)->required();
    app.add_option("--seed", options.seed);
    app.add_option("--dump", dump, "File for all operations, after a violation.")->required();
    app.add_flag("!--no-progress", options.progress, "Request no progress notifications.");
    CLI11_PARSE(app, argc, argv);
    for (const std::string& endpoint : endpoints)
        options.endpoints.push_back(net::Endpoint::parse(endpoint).value());
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
    options.is_over = [end] { return std::chrono::steady_clock::now() > end; };
    options.on_put = [is_running = false](std::size_t) mutable {
        if (!std::exchange(is_running, true)) std::cout << "running\n" << std::flush;
    };
    const auto recording = base::run_blocking<history::Recording>(
        [&](base::Loop& loop) { return history::record(&loop, options); });
    if (recording) return judge(*recording, dump);
    std::cerr << recording.error().message << '\n';
    return 1;
}
