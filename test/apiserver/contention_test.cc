// What a write does about others that change its key, its quota, its PDB or its Namespace
// meanwhile. The fixture's cache lags until sync(), like that of a member that stands still.

#include <fmt/format.h>

#include <algorithm>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "api/util.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

class Contention : public RegistryTest {
  protected:
    using Write = base::Task<api::ObjectPtr>;

    Contention() { store_.yields = true; }

    static const api::ResourceInfo& maps() { return *api::find_kind("v1", "ConfigMap"); }
    static std::string named(const std::string& name) {
        return fmt::format(R"({{"metadata":{{"name":"{}"}}}})", name);
    }
    Write create_map(const std::string& name) {
        return registry_.create(maps(), "n", parse("v1", "ConfigMap", named(name)), {});
    }
    // Adds a label to the object, whatever its version.
    Write label(const api::ResourceInfo& resource, std::string name, const std::string& key,
                std::string user = "") {
        const auto add = [key](const api::Message& now) {
            auto out = api::clone(now);
            (*api::mutable_meta(out.get())->mutable_labels())[key] = "";
            api::mutable_meta(out.get())->clear_resourceversion();
            return out;
        };
        WriteContext context;
        context.user.name = std::move(user);
        return registry_.update(resource, "n", std::move(name), "", add, std::move(context));
    }
    // Starts all of them before the datastore answers any.
    std::vector<std::string> run_together(std::vector<Write> writes) {
        sync();
        store_.calls = 0;
        std::list<std::optional<base::Result<api::ObjectPtr>>> results;
        for (Write& write : writes)
            boost::asio::co_spawn(loop_.context(),
                                  await_into(std::move(write), &results.emplace_back()),
                                  boost::asio::detached);
        loop_.context().restart();
        loop_.context().poll();
        std::vector<std::string> out;
        out.reserve(results.size());
        for (const auto& result : results)
            out.push_back(result ? told(*result) : "it still waits");
        return out;
    }
    static long count(const std::vector<std::string>& results, std::string_view part) {
        return std::ranges::count_if(results, [&](const auto& one) { return contains(one, part); });
    }
    std::string stored(std::string_view kind, std::string_view name) {
        sync();
        const auto found = registry_.get_cached(*api::find_kind("v1", kind), "n", name);
        return found ? api::to_json(*(*found)->object()) : "";
    }
    void set_quota(int hard) {
        create("ResourceQuota", named("q"));
        replace("ResourceQuota", "q",
                fmt::format(
                    R"({{"status":{{"hard":{{"configmaps":"{}"}},"used":{{"configmaps":"0"}}}}}})",
                    hard),
                "status");
    }
};

TEST_F(Contention, ALaggingCacheCreatesNothingInATerminatingNamespace) {
    EXPECT_EQ(remove("Namespace", "n"), "");
    const std::size_t keys = store_.keys().size();
    EXPECT_HAS(create("ConfigMap", named("m")), "because it is being terminated");
    EXPECT_HAS(create("Service", R"({"metadata":{"name":"s"},"spec":{"ports":[{"port":80}]}})"),
               "because it is being terminated");
    EXPECT_EQ(store_.keys().size(), keys);
}

TEST_F(Contention, ALaggingCacheCreatesNothingInANamespaceThatIsGoneOrReplaced) {
    store_.erase("/registry/namespaces/n");
    EXPECT_EQ(create("ConfigMap", named("m")), R"(namespaces "n" not found)");
    create("Namespace", named("n"));
    EXPECT_HAS(create("ConfigMap", named("m")), "was deleted and created again");
    EXPECT_EQ(stored("ConfigMap", "m"), "");
    EXPECT_HAS(create("ConfigMap", named("m")), R"("name":"m")");
}

TEST_F(Contention, AnotherChangeOfTheNamespaceCostsOneMoreAttempt) {
    run(label(*api::find_kind("v1", "Namespace"), "n", "a")).value();
    store_.calls = 0;
    EXPECT_HAS(create("ConfigMap", named("m")), R"("name":"m")");
    EXPECT_EQ(store_.calls, 3);
    EXPECT_HAS(create("ConfigMap", named("m")), "already exists");
}

TEST_F(Contention, PatchesOfOneObjectTakeATransactionEach) {
    create("ConfigMap", named("m"));
    std::vector<Write> writes;
    writes.reserve(30);
    for (int i = 0; i < 30; ++i)
        writes.push_back(label(maps(), "m", fmt::format("l{}", i)));
    EXPECT_EQ(count(run_together(std::move(writes)), R"("name":"m")"), 30);
    EXPECT_EQ(store_.calls, 30);
    const std::string object = stored("ConfigMap", "m");
    for (int i = 0; i < 30; ++i)
        EXPECT_HAS(object, fmt::format(R"("l{}":"")", i));
}

TEST_F(Contention, AnotherTenantDoesNotWaitBehindAllPatches) {
    create("ConfigMap", named("m"));
    std::vector<Write> writes;
    writes.reserve(11);
    for (int i = 0; i < 10; ++i)
        writes.push_back(label(maps(), "m", fmt::format("l{}", i), "busy"));
    writes.push_back(label(maps(), "m", "other", "other"));
    EXPECT_HAS(run_together(std::move(writes)).back(), R"("labels":{"l0":"","l1":"","other":""})");
}

TEST_F(Contention, CreatesUnderAQuotaShareItsTransactions) {
    set_quota(20);
    std::vector<Write> writes;
    writes.reserve(30);
    for (int i = 0; i < 30; ++i)
        writes.push_back(create_map(fmt::format("m{}", i)));
    const auto results = run_together(std::move(writes));
    EXPECT_EQ(count(results, R"("uid")"), 20);
    EXPECT_EQ(count(results, "exceeded quota"), 10);
    // One call for each request, and the charges of the first one and of all the others.
    EXPECT_EQ(store_.calls, 30 + 2);
    EXPECT_HAS(stored("ResourceQuota", "q"), R"("used":{"configmaps":"20"})");
}

TEST_F(Contention, ATakenNameFailsOnlyItsOwnChargeInASharedTransaction) {
    create("ConfigMap", named("taken"));
    set_quota(3);
    std::vector<Write> writes;
    for (const char* name : {"a", "b", "taken", "c"})
        writes.push_back(create_map(name));
    const auto results = run_together(std::move(writes));
    EXPECT_EQ(count(results, R"("uid")"), 3);
    EXPECT_EQ(results[2], R"(configmaps "taken" already exists)");
    EXPECT_HAS(stored("ResourceQuota", "q"), R"("used":{"configmaps":"3"})");
}

TEST_F(Contention, AFailedSharedTransactionFailsAllItsRequestsAndFreesTheQueue) {
    set_quota(2);
    store_.failing_key = "/registry/resourcequotas/n/q";
    std::vector<Write> writes;
    for (const char* name : {"a", "b", "c", "d"})
        writes.push_back(create_map(name));
    // None is rejected because of a charge that was never stored.
    EXPECT_EQ(count(run_together(std::move(writes)), "injected failure"), 4);
    store_.failing_key.clear();
    EXPECT_HAS(create("ConfigMap", named("a")), R"("uid")");
}

}  // namespace
}  // namespace apiserver
