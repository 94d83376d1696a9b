// A program with a store of its own, which it also offers to etcd's clients. It runs until its
// standard input ends.
//
//     server DIRECTORY PEER-URL CLIENT-URL

#include <iostream>
#include <limits>

#include "kvstore/blocking_client.h"
#include "kvstore/etcd_api.h"
#include "kvstore/replicated.h"

namespace {

base::Status serve(const kvstore::ReplicatedOptions& options) {
    TRY(const auto store, kvstore::ReplicatedStore::open(options));
    kvstore::BlockingClient client(*store);
    TRY_VOID(client.put("greeting", "hello from the program"));
    std::cin.ignore(std::numeric_limits<std::streamsize>::max());
    return {};
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 4) {
        std::cerr << "usage: server DIRECTORY PEER-URL CLIENT-URL\n";
        return 2;
    }
    const base::Status result = serve({.directory = argv[1],
                                       .name = "only",
                                       .peers = {{"only", argv[2]}},
                                       .etcd_api = kvstore::serve_etcd_api({.url = argv[3]})});
    if (!result) std::cerr << result.error().message << '\n';
    return result ? 0 : 1;
}
