#include "net/gzip.h"

#include <gtest/gtest.h>

#include "base/bytes.h"
#include "base/random.h"

namespace net {
namespace {

TEST(Gzip, IndependentPiecesMakeOneStream) {
    base::Random random(1);
    std::string noise(200'000, '\0');
    for (char& byte : noise)
        byte = static_cast<char>(random.below(256));
    Gzip gzip;
    std::string plain;
    std::string stream(Gzip::kHeader);
    for (const std::string& piece : {std::string(50'000, 'a'), std::string(), noise, {"z"}}) {
        plain += piece;
        stream += Gzip::compress(piece);
        gzip.add(Gzip::checksum(piece), piece.size());
    }
    EXPECT_FALSE(gunzip(stream, plain.size()).has_value());
    EXPECT_EQ(gunzip_prefix(stream.substr(0, 1000), 100), plain.substr(0, 100));
    EXPECT_TRUE(gunzip(stream + gzip.trailer(), plain.size()).value() == plain);
}

TEST(Gzip, StoresALongPieceOnlyIfNoPartOfItCompresses) {
    const std::string archive = base::base64_encode(base::random_bytes(150'000));
    EXPECT_GT(Gzip::compress(archive).size(), archive.size());
    EXPECT_LT(Gzip::compress(archive + std::string(archive.size(), 'a')).size(), archive.size());
}

}  // namespace
}  // namespace net
