// A message board that is replicated among several processes. Each one prints every change.
//
//     board DIRECTORY NAME [--join] NAME=URL...
//
// It reads commands from standard input:
//
//     put KEY VALUE | get KEY | members | add URL | remove NAME

#include <chrono>
#include <iostream>
#include <sstream>
#include <string>
#include <syncstream>
#include <thread>
#include <vector>

#include "base/log.h"
#include "kvstore/blocking_client.h"
#include "kvstore/replicated.h"

namespace {

void print(const std::string& line) {
    std::osyncstream(std::cout) << line << '\n' << std::flush;
}

void print_changes(kvstore::BlockingWatch* watch) {
    while (const auto events = watch->next())
        for (const mvccpb::Event& event : *events)
            print("changed: " + event.kv().key() + " " + event.kv().value());
}

base::Result<std::string> list_members(kvstore::ReplicatedStore& store,
                                       kvstore::BlockingClient& client) {
    TRY(const auto members, store.members());
    TRY(const auto status, client.status());
    std::string out;
    for (const etcdserverpb::Member& member : members)
        out +=
            (out.empty() ? "" : " ") + member.name() + (member.id() == status.leader() ? "*" : "");
    return out;
}

base::Status remove_by_name(kvstore::ReplicatedStore& store, const std::string& name) {
    TRY(const auto members, store.members());
    for (const etcdserverpb::Member& member : members)
        if (member.name() == name) return store.remove_member(member.id());
    return base::not_found("there is no member " + name);
}

base::Result<std::string> execute(const std::string& line, kvstore::ReplicatedStore& store,
                                  kvstore::BlockingClient& client) {
    std::string command;
    std::string word;
    std::string rest;
    std::istringstream words(line);
    std::getline(words >> command >> word >> std::ws, rest);
    if (command == "members") return list_members(store, client);
    if (command == "get") {
        TRY(const auto found, client.get(word));
        if (!found) return base::not_found("there is no key " + word);
        return found->value();
    }
    if (command == "put")
        TRY_VOID(client.put(word, rest));
    else if (command == "add")
        TRY_VOID(store.add_member(word));
    else if (command == "remove")
        TRY_VOID(remove_by_name(store, word));
    else
        return base::invalid_argument("expected put, get, members, add or remove");
    return "done";
}

base::Status run(const kvstore::ReplicatedOptions& options) {
    TRY(const auto store, kvstore::ReplicatedStore::open(options));
    TRY_VOID(store->wait_until_ready(std::chrono::minutes(1)));
    kvstore::BlockingClient client(*store);
    TRY(const auto watch, client.watch_prefix(""));
    const std::jthread watcher(print_changes, watch.get());
    print("ready");
    for (std::string line; std::getline(std::cin, line);) {
        const auto response = execute(line, *store, client);
        print(response ? "ok: " + *response : "error: " + response.error().message);
    }
    watch->cancel();
    return {};
}

}  // namespace

int main(int argc, char** argv) {
    const std::vector<std::string> arguments(argv + 1, argv + argc);
    if (arguments.size() < 3) {
        std::cerr << "usage: board DIRECTORY NAME [--join] NAME=URL...\n";
        return 2;
    }
    base::set_log_level(base::LogLevel::kWarn);
    kvstore::ReplicatedOptions options{.directory = arguments[0], .name = arguments[1]};
    for (const std::string& word : std::vector(arguments.begin() + 2, arguments.end())) {
        if (word == "--join")
            options.joins = true;
        else
            options.peers[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
    }
    options.on_end = [](const base::Error& why) { print("ended: " + why.message); };
    const base::Status result = run(options);
    if (!result) std::cerr << result.error().message << '\n';
    return result ? 0 : 1;
}
