#include "hosts/node/self_restart.h"

#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>

#include "base/abandon.h"
#include "base/file.h"
#include "base/log.h"
#include "hosts/coordination/fence.h"
#include "hosts/settings/config_lines.h"
#include "hosts/system/systemd_notify.h"

namespace tools {
namespace {

void execute_own_command_line() {
    std::vector<std::string> words;
    std::ifstream file("/proc/self/cmdline");
    for (std::string word; std::getline(file, word, '\0');)
        words.push_back(word);
    file.close();
    std::vector<char*> argv(words.size() + 1);
    std::ranges::transform(words, argv.begin(), [](std::string& word) { return word.data(); });
    if (!words.empty()) ::execvp(argv[0], argv.data());
    std::perror("coxswain: cannot restart");
}

base::Status configure_as_standby(const std::string& file) {
    TRY(const std::string text, base::read_file(file));
    return base::write_file_atomic(file, without_key(text, "standby") + "standby: true\n", 0600);
}

}  // namespace

void restart_after_exit() {
    if (!has_service_manager()) (void)std::atexit(execute_own_command_line);
}

void restart_self() {
    static std::atomic<bool> requested{false};
    if (base::g_is_exiting || requested.exchange(true)) return;
    restart_after_exit();
    ::kill(::getpid(), SIGTERM);
}

base::Awaitable<void> stop_serving_when_fenced(std::shared_ptr<kvstore::Client> store,
                                               hosts::HostFiles files, bool is_on_etcd) {
    for (;;) {
        const auto status = co_await store->status();
        if (status && hosts::is_fenced(*status)) break;
        if (auto slept = co_await base::sleep_for(base::Millis(is_on_etcd ? 50 : 250)); !slept)
            co_return;
    }
    if (is_on_etcd) {
        (void)std::fputs("coxswain: etcd is fenced; coxctl migrate completes the move\n", stderr);
        std::_Exit(1);
    }
    LOG_WARN("main", "the datastore is fenced; coxctl migrate rollback completes the rollback");
    if (auto done = configure_as_standby(files.path("config.yaml")); !done)
        LOG_ERROR("main", "{}", done.error().message);
    restart_self();
}

}  // namespace tools
