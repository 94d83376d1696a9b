#include "tools/coxctl/top/top.h"

#include <fmt/format.h>

#include <boost/asio/signal_set.hpp>
#include <csignal>

#include "base/blocking.h"
#include "tools/coxctl/top/sampler.h"
#include "tools/coxctl/top/terminal.h"

namespace top {
namespace {

// How often keys, the terminal's size and new responses are looked for.
constexpr base::Millis kPoll{20};

class Session {
  public:
    Session(base::Loop& loop, api::Kubeconfig kubeconfig, Options options)
        : options_(std::move(options)),
          loop_(loop),
          sampler_(loop, std::move(kubeconfig), base::Millis(options_.timeout_ms),
                   [this] { is_stale_ = true; }) {}

    base::Task<void> run() {
        sampler_.refresh();
        std::optional<base::Status> first;
        while (!(first = sampler_.entry_status()))
            (void)co_await base::sleep_for(kPoll);
        if (*first && (options_.as_json || !Terminal::is_available()))
            co_await print_once();
        else if (*first)
            co_await show_live();
        co_await sampler_.stop();
        co_return *first;
    }

  private:
    base::Awaitable<void> print_once() {
        while (!sampler_.is_idle())
            (void)co_await base::sleep_for(kPoll);
        const Sample sample = sampler_.sample();
        if (options_.as_json)  // coxctl's StructuredOutput makes it valid, and safe for a terminal
            fmt::print("{}\n", sample.to_json(options_.view.sort));
        else
            for (const Line& line : render(sample, options_.view, Size()))
                fmt::print("{}\n", line.text);
    }

    base::Awaitable<void> show_live() {
        boost::asio::signal_set signals(loop_.context(), SIGINT, SIGTERM, SIGHUP);
        signals.add(SIGQUIT);
        signals.async_wait([this](const boost::system::error_code& error, int) {
            if (!error) quits_ = true;
        });
        base::Timer refresher(loop_);
        refresher.every(base::Millis(options_.interval_ms), [this] { sampler_.refresh(); });
        const Terminal terminal;
        for (Size drawn; !quits_;) {
            for (const char key : Terminal::keys()) {
                quits_ |= key == 'q';
                options_.view.press(key);
                is_stale_ = true;
            }
            if (const Size size = Terminal::size();
                std::exchange(is_stale_, false) || size != drawn)
                terminal.draw(render(sampler_.sample(), options_.view, drawn = size));
            (void)co_await base::sleep_for(kPoll);
        }
    }

    Options options_;
    base::Loop& loop_;
    Sampler sampler_;
    bool is_stale_ = true;  // the screen
    bool quits_ = false;
};

}  // namespace

base::Status run(const Options& options) {
    TRY(const api::Kubeconfig kubeconfig, api::read_kubeconfig(options.kubeconfig));
    return base::run_blocking<void>([&](base::Loop& loop) -> base::Task<void> {
        Session session(loop, kubeconfig, options);
        co_return co_await session.run();
    });
}

}  // namespace top
