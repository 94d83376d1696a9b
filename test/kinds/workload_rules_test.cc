// What Jobs, CronJobs and sets may say, and what of it may change, in upstream's words.

#include <gtest/gtest.h>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/proto/batch_v1.pb.h"
#include "api/kinds/defaults.h"
#include "api/kinds/kind.h"

namespace kinds {
namespace {

constexpr const char* kPod =
    "template: {spec: {restartPolicy: Never, containers: [{name: c, image: a}]}}";
constexpr const char* kSet =
    "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: "
    "[{name: c, image: a}]}}";

std::unique_ptr<api::Message> object(const std::string& kind, const std::string& yaml) {
    const std::string version = kind.ends_with("Job") ? "batch/v1" : "apps/v1";
    std::unique_ptr<api::Message> out(api::find_kind(version, kind)->prototype().New());
    const auto value = api::parse_yaml(yaml);
    EXPECT_TRUE(value && api::from_value(*value, out.get())) << yaml;
    auto* m = api::mutable_meta(out.get());
    if (m->name().empty()) m->set_name("x");
    m->set_uid("u");
    return out;
}

std::string in_words(const FieldErrors& errors) {
    std::string out;
    for (const auto& error : errors)
        out += (out.empty() ? "" : " | ") + error.to_string();
    return out;
}

std::string fault_of_new(const std::string& kind, const std::string& yaml) {
    const auto made = object(kind, yaml);
    const auto& resource = api::resource_of(made->GetDescriptor());
    prepare_create(resource, made.get());
    kinds::set_defaults(made.get());
    return in_words(validate_create(resource, *made));
}

// As the server does with a new job.
void select_own_pods(api::Message* object) {
    auto* job = static_cast<api::batch::Job*>(object);
    const auto status = job->status();
    prepare_create(api::resource_of<api::batch::Job>(), job);
    *job->mutable_status() = status;
}

// `subresource`: "status", where only that is written.
std::string fault_of_change(const std::string& kind, const std::string& before,
                            const std::string& after, const std::string& subresource = "") {
    const auto old = object(kind, before);
    const auto now = object(kind, after);
    const auto& resource = api::resource_of(old->GetDescriptor());
    for (auto* one : {old.get(), now.get()}) {
        if (kind == "Job") select_own_pods(one);
        kinds::set_defaults(one);
    }
    return in_words(validate_update(resource, *now, *old, subresource));
}

TEST(StatefulSetRules, ANameFromAnEarlierReleaseDoesNotBlockUpdates) {
    const std::string set = std::string("{metadata: {name: a.b}, spec: {") + kSet + "}}";
    EXPECT_TRUE(fault_of_new("StatefulSet", set).starts_with("metadata.name"));
    EXPECT_EQ(fault_of_change("StatefulSet", set, set), "");
}

TEST(JobRules, SayWhatIsWrongWithANewOne) {
    const std::string pod = kPod;
    const std::string indexed = pod + ", completionMode: Indexed";
    const std::pair<std::string, const char*> cases[] = {
        {pod, ""},
        {indexed + ", completions: 3, backoffLimitPerIndex: 1, maxFailedIndexes: 2", ""},
        {"template: {spec: {containers: [{name: c, image: a}]}}",
         R"(spec.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never")"},
        {pod + ", parallelism: -1",
         "spec.parallelism: Invalid value: -1: must be greater than or equal to 0"},
        {indexed + ", parallelism: 2",
         "spec.completions: Required value: when completion mode is Indexed"},
        {pod + ", backoffLimitPerIndex: 1",
         "spec.backoffLimitPerIndex: Invalid value: 1: requires indexed completion mode"},
        {pod + ", managedBy: me",
         R"(spec.managedBy: Invalid value: "me": must be a domain-prefixed path (such as "acme.io/foo"))"},
        {pod + ", podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: "
               "[2, 1]}}]}",
         "spec.podFailurePolicy.rules[0].onExitCodes.values: Invalid value: [2,1]: must be "
         "ordered"},
        {pod + ", podFailurePolicy: {rules: [{action: FailIndex, onPodConditions: [{type: X}]}]}",
         "spec.podFailurePolicy.rules[0].action: Invalid value: \"FailIndex\": requires the "
         "backoffLimitPerIndex to be set"},
        {pod + ", podFailurePolicy: {rules: []}, podReplacementPolicy: TerminatingOrFailed",
         "spec.podReplacementPolicy: Unsupported value: \"TerminatingOrFailed\": supported values: "
         "\"Failed\""},
        {indexed + ", completions: 3, successPolicy: {rules: [{succeededIndexes: '1,7'}]}",
         "spec.successPolicy.rules[0].succeededIndexes: Invalid value: \"1,7\": error parsing "
         "succeededIndexes: too large index: \"7\""},
    };
    for (const auto& [spec, wanted] : cases)
        EXPECT_EQ(fault_of_new("Job", "{spec: {" + spec + "}}"), wanted) << spec;
}

TEST(JobRules, SayWhatMayChange) {
    const std::string pod = kPod;
    const std::string other =
        "template: {spec: {restartPolicy: Never, nodeSelector: {a: b}, containers: [{name: c, "
        "image: a}]}}";
    const auto change = [](const std::string& a, const std::string& b) {
        return fault_of_change("Job", "{spec: {" + a + "}}", "{spec: {" + b + "}}");
    };
    EXPECT_EQ(change(pod, pod + ", completions: 1, parallelism: 4, backoffLimit: 1, suspend: true"),
              "");
    EXPECT_EQ(change(pod + ", completions: 2", pod + ", completions: 3"),
              "spec.completions: Invalid value: 3: field is immutable");
    const std::string indexed = pod + ", completionMode: Indexed";
    EXPECT_EQ(change(indexed + ", completions: 2, parallelism: 2",
                     indexed + ", completions: 3, parallelism: 3"),
              "");
    EXPECT_NE(change(pod, other), "");
    EXPECT_EQ(change(pod + ", suspend: true", other + ", suspend: true"), "");
}

TEST(JobRules, HoldItsStatusTogether) {
    const std::string begins = "{startTime: '2026-01-01T00:00:00Z'";
    const auto change = [](const std::string& a, const std::string& b) {
        const std::string spec = "{spec: {" + std::string(kPod) + "}, status: ";
        return fault_of_change("Job", spec + a + "}", spec + b + "}", "status");
    };
    const std::string met = "{type: SuccessCriteriaMet, status: 'True'}";
    EXPECT_EQ(change("{}", begins + ", active: 2, ready: 1}"), "");
    EXPECT_EQ(change("{}", begins + ", active: 1, ready: 2}"),
              "status.ready: Invalid value: 2: cannot set more ready pods than active");
    EXPECT_EQ(change("{}", begins + ", completionTime: '2026-01-01T00:00:09Z', conditions: [" +
                               met + ", {type: Complete, status: 'True'}]}"),
              "");
    EXPECT_EQ(change("{}", begins + ", conditions: [{type: Failed, status: 'True'}]}"),
              "status.conditions: Invalid value: cannot set Failed=True condition without the "
              "FailureTarget=true condition");
    EXPECT_EQ(change("{failed: 2}", "{failed: 1}"),
              "status.failed: Invalid value: 1: cannot decrease the failed counter");
    EXPECT_EQ(change(begins + "}", "{startTime: '2026-01-01T00:00:07Z'}"),
              "status.startTime: Invalid value: \"2026-01-01T00:00:07Z\": field is immutable for "
              "unsuspended job once set");
}

TEST(CronJobRules, KnowSchedulesAndZones) {
    const std::string job = ", jobTemplate: {spec: {" + std::string(kPod) + "}}";
    const std::pair<const char*, const char*> cases[] = {
        {"schedule: '*/5 * * * ?'", ""},
        {"schedule: '@every 2h', timeZone: Europe/Berlin", ""},
        {"schedule: '* * * * *', timeZone: Mars/Base",
         "spec.timeZone: Invalid value: \"Mars/Base\": unknown time zone Mars/Base"},
        {"schedule: '* * * * *', timeZone: Local",
         "spec.timeZone: Invalid value: \"Local\": timeZone must be an explicit time zone as "
         "defined "
         "in https://www.iana.org/time-zones"},
        {"schedule: 'TZ=UTC * * * * *'",
         "spec.schedule: Invalid value: \"TZ=UTC * * * * *\": cannot use TZ or CRON_TZ in "
         "schedule, "
         "use timeZone field instead"},
        {"schedule: '* * * * *', concurrencyPolicy: Never",
         "spec.concurrencyPolicy: Unsupported value: \"Never\": supported values: \"Allow\", "
         "\"Forbid\", \"Replace\""},
    };
    for (const auto& [spec, wanted] : cases)
        EXPECT_EQ(fault_of_new("CronJob", "{spec: {" + std::string(spec) + job + "}}"), wanted)
            << spec;
    const std::string long_name(53, 'n');
    EXPECT_EQ(
        fault_of_new("CronJob", "{metadata: {name: " + long_name +
                                    "}, spec: {schedule: '* * * * *'" + job + "}}"),
        "metadata.name: Invalid value: \"" + long_name + "\": must be no more than 52 characters");
}

TEST(SetRules, SayWhatIsWrong) {
    const std::string set = kSet;
    struct Case {
        const char* kind;
        const char* more;
        const char* wanted;
    };
    const Case cases[] = {
        {"StatefulSet", "", ""},
        {"StatefulSet", ", podManagementPolicy: Random",
         "spec.podManagementPolicy: Invalid value: \"Random\": must be 'OrderedReady' or "
         "'Parallel'"},
        {"StatefulSet", ", updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: -1}}",
         "spec.updateStrategy.rollingUpdate.partition: Invalid value: -1: must be greater than or "
         "equal to 0"},
        {"DaemonSet", "", ""},
        {"DaemonSet", ", updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1}}",
         "spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: 1: may not be set when "
         "maxUnavailable is non-zero"},
        {"DaemonSet",
         ", updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 10%, maxUnavailable: "
         "0}}",
         ""},
    };
    for (const auto& c : cases)
        EXPECT_EQ(fault_of_new(c.kind, "{spec: {" + set + c.more + "}}"), c.wanted) << c.more;
    const auto change = [&](const std::string& more) {
        return fault_of_change("StatefulSet", "{spec: {" + set + "}}",
                               "{spec: {" + set + more + "}}");
    };
    EXPECT_EQ(change(", replicas: 7, minReadySeconds: 3, ordinals: {start: 2}"), "");
    EXPECT_TRUE(change(", serviceName: s").starts_with("spec.serviceName: Invalid value"));
}

}  // namespace
}  // namespace kinds
