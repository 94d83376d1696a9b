#include "net/next_worker.h"

#include <gmock/gmock.h>

#include <vector>

namespace {

using testing::ElementsAre;

std::vector<std::size_t> after_burst(std::vector<std::size_t> connections, int burst) {
    for (std::size_t last = 0; burst > 0; --burst) {
        last = net::next_worker(connections, last);
        ++connections[last];
    }
    return connections;
}

TEST(NextWorker, ABurstIsSpreadOverWorkersThatHaveAboutAsManyConnections) {
    EXPECT_THAT(after_burst({204, 196}, 8), ElementsAre(208, 200));
    EXPECT_THAT(after_burst({0, 0, 0}, 6), ElementsAre(2, 2, 2));
}

TEST(NextWorker, AWorkerThatHasFarMoreConnectionsGetsNone) {
    EXPECT_THAT(after_burst({200, 100, 100}, 8), ElementsAre(200, 104, 104));
    EXPECT_THAT(after_burst({3, 0}, 3), ElementsAre(3, 3));
}

}  // namespace
