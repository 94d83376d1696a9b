#pragma once
// How a simulation leaves out the heartbeats that change nothing.

namespace api {

// A node's Lease with this annotation counts as renewed continuously, until the annotation is
// removed. The node lifecycle controller honors it only in virtual time.
inline constexpr const char* kStandingLease = "hollow/standing";

}  // namespace api
