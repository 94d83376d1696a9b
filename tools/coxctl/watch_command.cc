// `coxctl watch`.

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <list>

#include "base/blocking.h"
#include "hosts/local/owned.h"
#include "tools/coxctl/command_line.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/key_range.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/store_connection.h"
#include "tools/coxctl/txn_text.h"

namespace tools {

namespace {

struct KeyWatch {
    KeyRange range;
    std::int64_t revision = 0;  // the next one; 0 until the datastore has named its own
    bool prev_kv = false;
    bool notifies_progress = false;
    std::vector<std::string> program;
    std::shared_ptr<net::GrpcClientStream> stream;

    void add_to(CLI::App* command) {
        range.add_to(command);
        command->add_option("command", program,
                            "After --, a command to run for each event. It gets ETCD_WATCH_KEY, "
                            "ETCD_WATCH_VALUE, ETCD_WATCH_EVENT_TYPE and ETCD_WATCH_REVISION.");
        command->add_option("--rev", revision, "Start at this revision.");
        command->add_flag("--prev-kv", prev_kv, "Also print the previous keys and values.");
        command->add_flag("--progress-notify", notifies_progress,
                          "Periodically print the revision while there are no events.");
    }

    std::string request() const {
        pb::WatchRequest out;
        pb::WatchCreateRequest* create = out.mutable_create_request();
        range.fill(create);
        create->set_start_revision(revision);
        create->set_prev_kv(prev_kv);
        create->set_progress_notify(notifies_progress);
        return out.SerializeAsString();
    }
};

void print_event(const mvccpb::Event& event) {
    const std::string& type = mvccpb::Event::EventType_Name(event.type());
    if (!as_json())
        return fmt::print("{}\n{}{}", type, event.has_prev_kv() ? kv_text(event.prev_kv()) : "",
                          kv_text(event.kv()));
    boost::json::object out = kv_json(event.kv());
    out["type"] = type;
    if (!as_yaml()) {
        if (event.has_prev_kv()) out["prev_kv"] = kv_json(event.prev_kv());
        return print_json(out);
    }
    if (event.has_prev_kv()) {
        boost::json::object previous = kv_json(event.prev_kv());
        previous["type"] = "PREVIOUS";
        print_kv_yaml(event.prev_kv(), std::move(previous), "PREVIOUS");
    }
    print_kv_yaml(event.kv(), std::move(out), type);
}

void print_watch_response(const pb::WatchResponse& response) {
    if (!print_for_write_out(response)) {
        const std::int64_t revision = response.header().revision();
        if (response.events().empty())
            (void)print_response(response, {{"type", "PROGRESS"}, {"revision", revision}},
                                 fmt::format("progress notify: {}\n", revision));
        for (const auto& event : response.events())
            print_event(event);
    }
    (void)std::fflush(stdout);
}

base::Status run_for_events(const std::vector<std::string>& program,
                            const pb::WatchResponse& response) {
    for (const auto& event : response.events()) {
        // The quotes are part of etcdctl's values.
        for (const auto& [name, value] :
             {std::pair("ETCD_WATCH_REVISION", std::to_string(response.header().revision())),
              {"ETCD_WATCH_EVENT_TYPE", go_quoted(mvccpb::Event::EventType_Name(event.type()))},
              {"ETCD_WATCH_KEY", go_quoted(event.kv().key())},
              {"ETCD_WATCH_VALUE", go_quoted(event.kv().value())}})
            ::setenv(name, value.c_str(), 1);
        TRY(const int code, run_owned(program, STDOUT_FILENO));
        if (code != 0)
            return base::Error(base::Code::kAborted,
                               fmt::format("{} exited with status {}", program.front(), code));
    }
    return {};
}

// Ends only with an error. It continues after a member fails: the others have the same history.
base::Task<void> follow_watch(StoreConnection* connection, KeyWatch* watch) {
    for (;;) {
        CO_TRY(watch->stream,
               co_await connection->open(Rpc<etcdserverpb::WatchRequest>::kPath, watch->request()));
        auto response = co_await connection->read_watch(watch->stream);
        for (; response; response = co_await connection->read_watch(watch->stream)) {
            if (!response->created()) print_watch_response(*response);
            if (!watch->program.empty()) CO_TRY_VOID(run_for_events(watch->program, *response));
            // The header's revision is the datastore's, and more events may come before it.
            if (!response->events().empty())
                watch->revision = response->events().rbegin()->kv().mod_revision() + 1;
            else if (watch->revision == 0 || !response->created())
                watch->revision = std::max(watch->revision, response->header().revision() + 1);
        }
        if (response.error().code == base::Code::kOutOfRange)
            co_return base::Error(
                base::Code::kOutOfRange,
                fmt::format("revision {} {}", watch->revision, response.error().message));
        CO_TRY_VOID(co_await connection->recover(response.error()));
    }
}

// Runs the watches that the lines of standard input request.
class InteractiveWatches {
  public:
    InteractiveWatches(base::Loop& loop, StoreConnection* connection)
        : connection_(connection), tasks_(loop) {}

    // Until a watch fails, or the input ends without one.
    base::Task<void> run() {
        while (outcome_ && (is_open_ || !watches_.empty())) {
            read_input();
            (void)co_await base::sleep_for(base::Millis(50));
        }
        connection_->close();
        co_await tasks_.stop();
        co_return outcome_;
    }

  private:
    void read_input() {
        pollfd input{.fd = STDIN_FILENO, .events = POLLIN};
        if (!is_open_ || ::poll(&input, 1, 0) <= 0) return;
        std::array<char, 4096> bytes{};
        const ssize_t size = ::read(STDIN_FILENO, bytes.data(), bytes.size());
        is_open_ = size > 0;
        pending_ += is_open_ ? std::string(bytes.data(), std::size_t(size)) : "\n";
        for (std::size_t end = 0; (end = pending_.find('\n')) != std::string::npos;) {
            obey(pending_.substr(0, end));
            pending_.erase(0, end + 1);
        }
    }

    void obey(const std::string& line) {
        auto split = split_etcdctl_words(line);
        if (!split) return fmt::print(stderr, "coxctl: {:?}: {}\n", line, split.error().message);
        std::vector<std::string> words = std::move(*split);
        if (words.empty()) return;
        KeyWatch watch;
        CLI::App app;
        app.set_help_flag();
        app.require_subcommand(1);
        watch.add_to(app.add_subcommand("watch"));
        const CLI::App* progress = app.add_subcommand("progress");
        try {
            words = arrange_command_line(app, words);
            app.parse(std::vector(words.rbegin(), words.rend()));
        } catch (const CLI::ParseError& error) {
            return fmt::print(stderr, "coxctl: {:?}: {}; expected watch KEY or progress\n", line,
                              error.what());
        }
        if (!progress->parsed() && watch.range.key.empty() && !watch.range.is_prefix)
            return fmt::print(stderr, "coxctl: {:?}: key is required\n", line);
        if (!progress->parsed())
            return tasks_.spawn("watch", follow(&watches_.emplace_back(std::move(watch))));
        pb::WatchRequest request;
        request.mutable_progress_request();
        for (const KeyWatch& one : watches_)
            if (one.stream) (void)one.stream->write(request.SerializeAsString());
    }

    base::Awaitable<void> follow(KeyWatch* watch) {
        const base::Status ended = co_await follow_watch(connection_, watch);
        if (outcome_) outcome_ = ended;
    }

    StoreConnection* connection_;
    base::TaskGroup tasks_;
    std::list<KeyWatch> watches_;
    std::string pending_;  // an incomplete line
    bool is_open_ = true;
    base::Status outcome_;
};

}  // namespace

void add_watch_command(CLI::App& app) {
    static KeyWatch watch;
    static bool is_interactive = false;
    const auto run = []() -> base::Status {
        if (!is_interactive && !has_flag("key") && !watch.range.is_prefix &&
            !watch.range.is_from_key)
            return base::invalid_argument("key is required; --prefix alone watches all keys");
        TRY(const Target store, target());
        return base::run_blocking<void>([&](base::Loop& loop) -> base::Task<void> {
            StoreConnection connection(loop, store);
            KeyWatch own = watch;  // its stream must end before the loop does
            if (!is_interactive) co_return co_await follow_watch(&connection, &own);
            InteractiveWatches watches(loop, &connection);
            co_return co_await watches.run();
        });
    };
    auto* command = etcdctl_command(app, "watch",
                                    "Print changes to keys as they happen. The watch resumes on "
                                    "another member if its member fails.",
                                    run);
    watch.add_to(command);
    command
        ->add_flag("-i,--interactive", is_interactive,
                   "Read lines from standard input: watch with its arguments starts a watch, and "
                   "progress prints the revision of each.")
        ->excludes("key");
}

}  // namespace tools
