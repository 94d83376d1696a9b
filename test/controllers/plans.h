#pragma once
// What the tables of plans are made of.

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "controllers/pod_util.h"
#include "controllers/workloads/revisions.h"
#include "api/kinds/defaults.h"

namespace controllers_test {

inline const controllers::WallTime kNow = controllers::WallTime() + std::chrono::hours(400'000);

// An object as the API server would have it.
template <class T>
std::shared_ptr<T> parse(const std::string& yaml) {
    auto out = std::make_shared<T>();
    const auto value = api::parse_yaml(yaml);
    EXPECT_TRUE(value && api::from_value(*value, out.get())) << yaml;
    kinds::set_defaults(out.get());
    return out;
}

// A pod of the revision, whose state stands in `word`: ready, failed, pending, succeeded, ending.
inline std::shared_ptr<api::core::Pod> pod_of(const std::string& word, const std::string& name,
                                              const std::string& revision) {
    const auto has = [&](const char* what) { return word.find(what) != word.npos; };
    auto pod = std::make_shared<api::core::Pod>();
    auto* m = pod->mutable_metadata();
    m->set_name(name);
    (*m->mutable_labels())[controllers::kRevisionHash] = revision;
    if (has("ending")) *m->mutable_deletiontimestamp() = api::to_time(kNow);
    pod->mutable_status()->set_phase(has("failed")      ? "Failed"
                                     : has("succeeded") ? "Succeeded"
                                     : has("pending")   ? "Pending"
                                                        : "Running");
    auto* condition = pod->mutable_status()->add_conditions();
    condition->set_type("Ready");
    condition->set_status(has("ready") ? "True" : "False");
    *condition->mutable_lasttransitiontime() = api::to_time(kNow - std::chrono::seconds(30));
    return pod;
}

}  // namespace controllers_test
