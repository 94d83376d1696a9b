// The faults that test/integration/doctor_test.py cannot inject on one machine.

#include "hosts/lifecycle/doctor/doctor.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>

namespace tools {
namespace {

// For two members, of which b has `value` at `pointer`.
std::string diagnosis_with(const char* pointer, const boost::json::value& value) {
    const auto a = boost::json::parse(R"({"name": "a", "metrics": "", "quorum": "ok", "ready": "ok",
        "status": {"cluster": "1", "leader": "1", "applied": 50000, "size": 1, "quota": 100},
        "hash": {"hash": 1, "compacted": 5},
        "report": {"clockOffset": 0, "time": 1000, "disk": {"free": 1e10, "total": 1e12},
                   "certificates": [{"managed": true, "issued": 0, "expires": 1900}]}})");
    auto b = a;
    b.at("name") = "b";
    b.at_pointer(pointer) = value;
    std::string out;
    for (const Finding& f : diagnose(boost::json::object{{"members", boost::json::array{a, b}}}))
        out += (f.is_error ? "error " : "warning ") + f.check;
    return out;
}

TEST(Doctor, EachFaultHasOneFinding) {
    EXPECT_EQ(diagnosis_with("/report/clockOffset", 1.5), "");
    EXPECT_EQ(diagnosis_with("/report/clockOffset", -5), "warning clock");
    EXPECT_EQ(diagnosis_with("/report/clockOffset", 400), "error clock");
    EXPECT_EQ(diagnosis_with("/report/disk/free", 1e9), "warning disk");
    EXPECT_EQ(diagnosis_with("/report/disk/free", 1e6), "error disk");
    EXPECT_EQ(diagnosis_with("/report/time", 1800), "warning certificate");
    EXPECT_EQ(diagnosis_with("/report/time", 2000), "error certificate");
    EXPECT_EQ(diagnosis_with("/hash/hash", 2), "error hash");
    EXPECT_EQ(diagnosis_with("/status/cluster", "2"), "error cluster");
    EXPECT_EQ(diagnosis_with("/status/applied", 7), "warning lag");
    EXPECT_EQ(diagnosis_with("/status/size", 90), "warning quota");
    EXPECT_EQ(diagnosis_with("/ready", boost::json::object{{"error", "500"}}), "error apiserver");
    EXPECT_EQ(diagnosis_with("/metrics", "\ncoxswain_build_info{version=\"2\"} 1\n"),
              "warning version");
    EXPECT_EQ(diagnosis_with("/metrics", "\ncoxswain_memory_stored_pressure 1\n"),
              "warning memory");
    EXPECT_EQ(
        diagnosis_with("/metrics", "\ncoxswain_config_last_reload_successful{flag=\"x\"} 0\n"),
        "warning reload");
}

TEST(Doctor, WhatIsUnknownIsNotHealthy) {
    for (const char* fact : {"/report", "/status", "/hash", "/report/certificates/0"})
        EXPECT_EQ(diagnosis_with(fact, boost::json::object{{"error", "timeout"}}),
                  "warning unchecked");
}

TEST(Doctor, AnUnfinishedScanIsNoFault) {
    EXPECT_EQ(diagnosis_with("/hash", {{"error", "late"}, {"code", "DeadlineExceeded"}}), "");
    EXPECT_EQ(diagnosis_with("/hash/compacted", 6), "");
    EXPECT_EQ(diagnose(nullptr).at(0).check, "quorum");
}

}  // namespace
}  // namespace tools
