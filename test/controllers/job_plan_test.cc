// What a Job does next, and what its status says, from a table: the spec's fields as YAML, the pods
// in short, the step in words.

#include "controllers/workloads/job_plan.h"

#include <gtest/gtest.h>

#include <sstream>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "controllers/workloads/job_status.h"
#include "api/kinds/defaults.h"

namespace controllers {
namespace {

using api::batch::Job;
using api::core::Pod;
const WallTime kNow = WallTime() + std::chrono::hours(24 * 365 * 50);

std::shared_ptr<Job> job_of(const std::string& spec, const std::string& status = "{}") {
    auto job = std::make_shared<Job>();
    const std::string yaml = "{metadata: {name: j, namespace: ns, uid: u}, spec: {" + spec +
                             "}, status: " + status + "}";
    const auto value = api::parse_yaml(yaml);
    EXPECT_TRUE(value) << yaml;
    EXPECT_TRUE(api::from_value(*value, job.get())) << yaml;
    if (!job->spec().template_().spec().has_restartpolicy())
        job->mutable_spec()->mutable_template_()->mutable_spec()->set_restartpolicy("Never");
    kinds::set_defaults(job.get());
    return job;
}

// "Running", "Pending", "Succeeded", "Failed", "Deleting", "Counted" (ended, and let go); then, in
// this order, as far as they are there: /exit code, @index, #failures before it, ~seconds since its
// end.
PodPtr pod_of(const std::string& text, int number) {
    auto pod = std::make_shared<Pod>();
    auto* m = pod->mutable_metadata();
    m->set_namespace_("ns");
    m->set_name(std::string(1, static_cast<char>('a' + number)));
    m->set_uid(m->name());
    *m->mutable_creationtimestamp() = api::to_time(kNow - std::chrono::hours(1));
    const auto field = [&](char mark) -> std::string {
        const auto at = text.find(mark);
        if (at == text.npos) return {};
        return text.substr(at + 1, text.find_first_of("/@#~", at + 1) - at - 1);
    };
    const std::string phase = text.substr(0, text.find_first_of("/@#~"));
    pod->mutable_spec()->set_nodename("x");
    pod->mutable_status()->set_phase(phase == "Deleting"  ? "Running"
                                     : phase == "Counted" ? "Succeeded"
                                                          : phase);
    if (phase != "Counted") m->add_finalizers(kJobTracking);
    if (phase == "Deleting") *m->mutable_deletiontimestamp() = api::to_time(kNow);
    if (const auto index = field('@'); !index.empty())
        (*m->mutable_annotations())[kCompletionIndex] = index;
    if (const auto failures = field('#'); !failures.empty())
        (*m->mutable_annotations())[kIndexFailures] = failures;
    if (phase == "Failed" || phase == "Succeeded") {
        auto* s = pod->mutable_status()->add_containerstatuses();
        s->set_name("main");
        const std::string code = field('/');
        const std::string ago = field('~');
        auto* ended = s->mutable_state()->mutable_terminated();
        ended->set_exitcode(phase == "Succeeded" ? 0 : code.empty() ? 1 : std::stoi(code));
        *ended->mutable_finishedat() =
            api::to_time(kNow - std::chrono::seconds(ago.empty() ? 3600 : std::stoi(ago)));
    }
    return pod;
}

Pods pods_of(const std::string& text) {
    Pods out;
    std::istringstream words(text);
    for (std::string word; words >> word;)
        out.push_back(pod_of(word, static_cast<int>(out.size())));
    return out;
}

std::string names(const Pods& pods) {
    std::string out;
    for (const auto& pod : pods)
        out += pod->metadata().name();
    return out;
}

const std::unordered_set<std::string> kNone;

std::string step_in_words(const JobView& view) {
    const JobTally tally = tally_of(view);
    const JobStep step = next_step(view, tally, failures_after({}, tally));
    std::string out;
    const auto say = [&](const std::string& text) { out += (out.empty() ? "" : ", ") + text; };
    if (!step.remove.empty()) say("remove " + names(step.remove));
    if (step.indexes.empty() && step.create > 0) say("create " + std::to_string(step.create));
    if (!step.indexes.empty()) {
        std::string indexes;
        for (const auto index : step.indexes)
            indexes += " " + std::to_string(index);
        say("create indexes" + indexes);
    }
    if (step.again)
        say("again in " +
            std::to_string(
                std::chrono::duration_cast<std::chrono::seconds>(*step.again - kNow).count()));
    if (step.end) say((step.end->success ? "done: " : "failed: ") + step.end->reason);
    return out;
}

TEST(JobPlan, DecidesWhatIsNext) {
    struct Case {
        const char* spec;
        const char* pods;
        const char* step;
        const char* status = "{}";
    };
    const Case cases[] = {
        // How many run.
        {"", "", "create 1"},
        {"parallelism: 3, completions: 5", "", "create 3"},
        {"parallelism: 3, completions: 5", "Running Running", "create 1"},
        {"parallelism: 3, completions: 5", "Running Running Running", ""},
        {"parallelism: 3, completions: 5", "", "create 1", "{succeeded: 4}"},
        {"parallelism: 1, completions: 5", "Running Pending", "remove b"},
        {"parallelism: 0, completions: 5", "Running", "remove a"},
        {"parallelism: 2000, completions: 2000", "", "create 500"},
        {"completions: 0", "", "done: CompletionsReached"},
        // A queue of work: with the first success no more are begun.
        {"parallelism: 3", "", "create 3"},
        {"parallelism: 3", "Running Succeeded Running", ""},
        {"parallelism: 3", "Succeeded Succeeded Succeeded", "done: CompletionsReached"},
        {"completions: 2, parallelism: 2", "Succeeded Succeeded", "done: CompletionsReached"},
        {"completions: 2, parallelism: 2", "Counted Succeeded", "done: CompletionsReached",
         "{succeeded: 1}"},
        // Suspended.
        {"suspend: true", "", ""},
        {"suspend: true, parallelism: 2, completions: 2", "Running Running", "remove ab"},
        // Failures: the next pod waits.
        {"", "Failed~3600", "create 1"},
        {"", "Failed~4", "again in 6"},
        {"", "Failed~30 Failed~4", "again in 16"},
        {"completions: 2", "Failed~30 Succeeded~10", "create 1"},
        {"backoffLimit: 1", "Failed Failed", "failed: BackoffLimitExceeded"},
        {"backoffLimit: 1", "Failed Running Failed", "remove b, failed: BackoffLimitExceeded"},
        {"backoffLimit: 2", "Failed", "failed: BackoffLimitExceeded", "{failed: 2}"},
        // What is deleted has failed, and is replaced at once, or when it has ended.
        {"backoffLimit: 0", "Deleting", "failed: BackoffLimitExceeded"},
        {"podReplacementPolicy: Failed", "Deleting", ""},
        {"podReplacementPolicy: TerminatingOrFailed", "Deleting", "again in 10"},
        // Deadline.
        {"activeDeadlineSeconds: 60", "Running", "again in 40",
         "{startTime: '2019-12-19T23:59:40Z'}"},
        {"activeDeadlineSeconds: 20", "Running", "remove a, failed: DeadlineExceeded",
         "{startTime: '2019-12-19T23:59:40Z'}"},
        // Policies.
        {"podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: "
         "[42]}}]}",
         "Failed/42", "failed: PodFailurePolicy"},
        {"podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: "
         "[42]}}]}",
         "Failed/41", "create 1"},
        {"backoffLimit: 0, podFailurePolicy: {rules: [{action: Ignore, onExitCodes: {operator: "
         "NotIn, values: [1]}}]}",
         "Failed/41", "create 1"},
        {"backoffLimit: 0, podFailurePolicy: {rules: [{action: Ignore, onExitCodes: {operator: "
         "NotIn, values: [1]}}]}",
         "Failed/1", "failed: BackoffLimitExceeded"},
        // Indexes.
        {"completionMode: Indexed, completions: 5, parallelism: 3", "", "create indexes 0 1 2"},
        {"completionMode: Indexed, completions: 5, parallelism: 3", "Running@0 Succeeded@1",
         "create indexes 2 3"},
        {"completionMode: Indexed, completions: 5, parallelism: 3", "", "create indexes 1 4",
         "{completedIndexes: '0,2,3', succeeded: 3}"},
        {"completionMode: Indexed, completions: 2, parallelism: 2",
         "Running@0 Pending@0 Running@7 Running@1", "remove cb"},
        {"completionMode: Indexed, completions: 2, parallelism: 2", "Succeeded@0 Succeeded@1",
         "done: CompletionsReached"},
        {"completionMode: Indexed, completions: 3, parallelism: 3, backoffLimitPerIndex: 1",
         "Failed@0#1 Failed@1#0 Running@2", "create indexes 1"},
        {"completionMode: Indexed, completions: 3, parallelism: 3, backoffLimitPerIndex: 1",
         "Failed@0#1 Failed@1#0~4 Running@2", "again in 6"},
        {"completionMode: Indexed, completions: 2, parallelism: 2, backoffLimitPerIndex: 0",
         "Failed@0#0 Succeeded@1", "failed: FailedIndexes"},
        {"completionMode: Indexed, completions: 9, parallelism: 2, backoffLimitPerIndex: 0, "
         "maxFailedIndexes: 1",
         "Failed@0#0 Failed@1#0 Running@2", "remove c, failed: MaxFailedIndexesExceeded"},
        {"completionMode: Indexed, completions: 9, parallelism: 2, backoffLimitPerIndex: 5, "
         "podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: "
         "[3]}}]}",
         "Failed/3@0#0 Failed/4@1#0", "create indexes 1 2"},
        // Success before the end.
        {"completionMode: Indexed, completions: 9, parallelism: 2, successPolicy: {rules: "
         "[{succeededIndexes: '0,7-8', succeededCount: 2}]}",
         "Succeeded@0 Running@1 Succeeded@8", "remove b, done: SuccessPolicy"},
        {"completionMode: Indexed, completions: 9, parallelism: 2, successPolicy: {rules: "
         "[{succeededIndexes: '0-1'}, {succeededCount: 3}]}",
         "Succeeded@0 Running@1 Succeeded@8", "create indexes 2"},
        // An end that was begun is gone on with.
        {"", "Running", "remove a, failed: X",
         "{conditions: [{type: FailureTarget, status: 'True', reason: X}]}"},
        {"", "", "done: X",
         "{conditions: [{type: SuccessCriteriaMet, status: 'True', reason: X}]}"},
    };
    for (const auto& c : cases) {
        const JobView view{job_of(c.spec, c.status), pods_of(c.pods), &kNone, kNow};
        EXPECT_EQ(step_in_words(view), c.step) << c.spec << " | " << c.pods << " | " << c.status;
    }
}

TEST(JobPlan, WaitsLongerWithEachFailure) {
    const int waits[] = {0, 10, 20, 40, 80, 160, 320, 600, 600};
    for (int i = 1; i < 9; ++i)
        EXPECT_EQ(retry_time({i, kNow}) - kNow, std::chrono::seconds(waits[i])) << i;
    JobTally tally;
    tally.new_failed = pods_of("Failed~50 Failed~30");
    JobFailures failures = failures_after({3, kNow - std::chrono::seconds(90)}, tally);
    EXPECT_EQ(failures.count, 5);
    EXPECT_EQ(failures.last, kNow - std::chrono::seconds(30));
    tally.new_failed = pods_of("Failed~25 Failed~5");
    tally.new_succeeded = pods_of("Succeeded~20");
    EXPECT_EQ(failures_after(failures, tally).count, 1) << "the last one came after a success";
}

TEST(JobPlan, ANewPodKnowsItsIndexAndWhatWasBeforeIt) {
    const auto job = job_of(
        "completionMode: Indexed, completions: 3, parallelism: 3, backoffLimitPerIndex: 4, "
        "template: {spec: {containers: [{name: a}, {name: b, env: [{name: JOB_COMPLETION_INDEX, "
        "value: x}]}]}}");
    const auto last = pod_of("Failed@2#1", 0);
    const auto pod = job_pod(*job, 2, last.get());
    EXPECT_EQ(pod->metadata().generatename(), "j-2-");
    EXPECT_EQ(pod->spec().hostname(), "j-2");
    EXPECT_EQ(api::label(*pod, kCompletionIndex), "2");
    EXPECT_EQ(api::annotation(*pod, kIndexFailures), "2");
    EXPECT_EQ(pod->spec().containers(0).env(0).valuefrom().fieldref().fieldpath(),
              "metadata.labels['batch.kubernetes.io/job-completion-index']");
    EXPECT_EQ(pod->spec().containers(1).env(0).value(), "x");
    EXPECT_EQ(job_pod(*job, 0, nullptr)->metadata().annotations().at(kIndexFailures), "0");
    auto named = api::copy(*job);
    named->mutable_metadata()->set_name(std::string(60, 'n'));
    EXPECT_EQ(job_pod(*named, 2, nullptr)->metadata().generatename(), std::string(55, 'n') + "-2-");
}

TEST(JobStatus, CountsEachPodOnce) {
    const auto job = job_of("parallelism: 3, completions: 5");
    std::unordered_set<std::string> let_go;
    JobView view{job, pods_of("Succeeded Failed Running"), &let_go, kNow};
    auto status = job->status();
    const JobCount count = count_ended(view, tally_of(view), std::nullopt, &status);
    EXPECT_EQ(names(count.let_go), "ab");
    EXPECT_EQ(status.uncountedterminatedpods().succeeded(0), "a");
    EXPECT_EQ(status.uncountedterminatedpods().failed(0), "b");
    EXPECT_EQ(status.succeeded() + status.failed(), 0);
    settle_counted(view, &status);
    EXPECT_EQ(status.succeeded() + status.failed(), 0) << "they are still held";
    // The controller dies here: another one finds them named, and names them no second time.
    auto next = api::copy(*job);
    *next->mutable_status() = status;
    view.job = next;
    EXPECT_EQ(tally_of(view).succeeded, 1);
    EXPECT_EQ(tally_of(view).failed, 1);
    EXPECT_EQ(names(count_ended(view, tally_of(view), std::nullopt, &status).let_go), "ab");
    EXPECT_EQ(status.uncountedterminatedpods().succeeded_size(), 1);
    let_go = {"a", "b"};
    settle_counted(view, &status);
    EXPECT_EQ(status.succeeded(), 1);
    EXPECT_EQ(status.failed(), 1);
    EXPECT_EQ(status.uncountedterminatedpods().succeeded_size(), 0);
}

TEST(JobStatus, PodsThatEndWithTheJobAreNotBlamed) {
    for (const bool success : {true, false}) {
        const std::string type = success ? "SuccessCriteriaMet" : "FailureTarget";
        const auto job = job_of("completionMode: Indexed, completions: 3, backoffLimitPerIndex: 0",
                                "{conditions: [{status: 'True', type: " + type + "}]}");
        const JobView view{job, pods_of("Failed@0 Deleting@1"), &kNone, kNow};
        auto status = job->status();
        const JobEnd end{success, "", ""};
        EXPECT_EQ(names(count_ended(view, tally_of(view), end, &status).let_go), "ab");
        EXPECT_EQ(status.failedindexes(), "0");
        EXPECT_EQ(status.uncountedterminatedpods().failed_size(), success ? 1 : 2);
    }
}

TEST(JobPlan, IgnoredDisruptionsDoNotDoubleTheBackoff) {
    const auto job = job_of(
        "parallelism: 3, podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: "
        "DisruptionTarget}]}]}");
    JobView view{job, {}, &kNone, kNow};
    for (const auto& pod : pods_of("Failed~0 Failed~0 Failed~0")) {
        const auto evicted = api::copy(*pod);
        auto* condition = evicted->mutable_status()->add_conditions();
        condition->set_type("DisruptionTarget");
        condition->set_status("True");
        view.pods.push_back(evicted);
    }
    EXPECT_EQ(step_in_words(view), "again in 10");
}

TEST(JobStatus, NamesSoManyPodsAtATime) {
    std::string many;
    for (int i = 0; i < 600; ++i)
        many += "Succeeded@" + std::to_string(i) + " ";
    const auto job = job_of("completionMode: Indexed, completions: 600, parallelism: 600");
    JobView view{job, {}, &kNone, kNow};
    std::istringstream words(many);
    for (std::string word; words >> word;) {
        auto pod = api::copy(*pod_of(word, 0));
        pod->mutable_metadata()->set_uid(word);
        view.pods.push_back(pod);
    }
    auto status = job->status();
    const JobEnd end{true, "CompletionsReached", ""};
    const JobCount count = count_ended(view, tally_of(view), end, &status);
    EXPECT_EQ(count.let_go.size(), 500u);
    EXPECT_EQ(status.completedindexes(), "0-499");
    EXPECT_TRUE(count.more);
    EXPECT_FALSE(declare_end(end, count, kNow, &status));
}

TEST(JobStatus, ItsEndWaitsForPodsThatStillEnd) {
    const auto job = job_of("backoffLimit: 0");
    std::unordered_set<std::string> let_go;
    const JobView view{job, pods_of("Failed Running"), &let_go, kNow};
    const JobTally tally = tally_of(view);
    const JobEnd end{false, "BackoffLimitExceeded", ""};
    auto status = job->status();
    set_job_counts(view, tally, {view.pods[1]}, 0, &status);
    EXPECT_EQ(status.active(), 0);
    EXPECT_EQ(status.terminating(), 1);
    const JobCount count = count_ended(view, tally, end, &status);
    EXPECT_EQ(status.uncountedterminatedpods().failed_size(), 2) << "what still ran has failed";
    let_go = {"a", "b"};
    settle_counted(view, &status);
    EXPECT_EQ(status.failed(), 2);
    EXPECT_FALSE(declare_end(end, count, kNow, &status));
    status.set_terminating(0);
    EXPECT_TRUE(declare_end(end, count, kNow, &status));
    EXPECT_EQ(status.conditions(0).type(), "FailureTarget");
    EXPECT_EQ(status.conditions(1).type(), "Failed");
    EXPECT_FALSE(status.has_completiontime());
}

TEST(JobStatus, TellsOfSuspensionOnlyWhoWasSuspended) {
    auto job = job_of("");
    auto status = job->status();
    EXPECT_EQ(say_suspended(*job, kNow, &status), "");
    EXPECT_EQ(status.conditions_size(), 0);
    job->mutable_spec()->set_suspend(true);
    *status.mutable_starttime() = api::to_time(kNow);
    EXPECT_EQ(say_suspended(*job, kNow, &status), "Suspended");
    EXPECT_FALSE(status.has_starttime());
    EXPECT_EQ(say_suspended(*job, kNow, &status), "");
    job->mutable_spec()->set_suspend(false);
    EXPECT_EQ(say_suspended(*job, kNow, &status), "Resumed");
    EXPECT_EQ(status.conditions(0).reason(), "JobResumed");
    EXPECT_TRUE(status.has_starttime());
}

TEST(JobPlan, ADeadlineOfZeroFailsTheJobBeforeItHasPods) {
    const JobView view{job_of("activeDeadlineSeconds: 0"), {}, &kNone, kNow};
    const JobStep step = next_step(view, tally_of(view), {});
    EXPECT_EQ(step.create, 0);
    EXPECT_EQ(step.end.value_or(JobEnd()).reason, "DeadlineExceeded");
}

TEST(JobPlan, RestartsOfATerminatingPodCountTowardsTheBackoffLimit) {
    auto pod = api::copy(*pod_of("Deleting", 0));
    pod->mutable_status()->add_containerstatuses()->set_restartcount(3);
    const auto job = job_of("backoffLimit: 3, template: {spec: {restartPolicy: OnFailure}}");
    const JobView view{job, {pod}, &kNone, kNow};
    EXPECT_EQ(next_step(view, tally_of(view), {}).end.value_or(JobEnd()).reason,
              "BackoffLimitExceeded");
}

TEST(JobPlan, TheNewestSurplusPodIsDeletedWhateverItsDeletionCost) {
    auto newest = api::copy(*pod_of("Running", 1));
    auto* m = newest->mutable_metadata();
    *m->mutable_creationtimestamp() = api::to_time(kNow - std::chrono::minutes(59));
    (*m->mutable_annotations())["controller.kubernetes.io/pod-deletion-cost"] = "100";
    const JobView view{job_of("parallelism: 1"), {pod_of("Running", 0), newest}, &kNone, kNow};
    EXPECT_EQ(step_in_words(view), "remove b");
}

TEST(JobPlan, APodWithoutAReadyTimeCountsAsReadyMostRecently) {
    Pods pods;
    for (int i = 0; i < 2; ++i) {
        auto pod = api::copy(*pod_of("Running", i));
        pod->mutable_status()->clear_conditions();
        auto* ready = pod->mutable_status()->add_conditions();
        ready->set_type("Ready");
        ready->set_status("True");
        if (i == 0) *ready->mutable_lasttransitiontime() = api::to_time(kNow);
        pods.push_back(pod);
    }
    const JobView view{job_of("parallelism: 1"), pods, &kNone, kNow};
    EXPECT_EQ(step_in_words(view), "remove b");
}

TEST(JobPlan, ATemplateWithTheTrackingFinalizerDoesNotGetItTwice) {
    const auto job =
        job_of("template: {metadata: {finalizers: [batch.kubernetes.io/job-tracking]}}");
    EXPECT_EQ(job_pod(*job, std::nullopt, nullptr)->metadata().finalizers_size(), 1);
}

}  // namespace
}  // namespace controllers
