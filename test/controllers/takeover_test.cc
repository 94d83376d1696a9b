// Every controller is killed between any two of its writes, and the next one finishes what it
// began. What each has to do stands in test/data/takeover.yaml.

#include "api/codec/yaml.h"
#include "base/file.h"
#include "api/client/forwarding_client.h"
#include "controllers/all.h"
#include "controllers/cache_options.h"
#include "net/pki.h"
#include "api/schema/cel/program.h"
#include "test/controllers/live_cluster.h"
#include "test/support/source_root.h"

namespace {

namespace cel = api::cel;
namespace json = boost::json;

// A client whose owner dies after so many writes.
class MortalClient final : public api::ForwardingClient {
  public:
    MortalClient(std::shared_ptr<api::Client> real, int writes)
        : ForwardingClient(std::move(real)), left_(writes) {}
    bool dead() const { return left_ < 0; }

  private:
    std::optional<base::Error> refuse(const api::ClientCall& call) override {
        if (!call.writes() || --left_ >= 0) return std::nullopt;
        return base::cancelled("its process is gone");
    }

    int left_;
};

const json::value& stories() {
    static const auto all =
        api::parse_yaml(*base::read_file(source_root() + "/test/data/takeover.yaml"));
    CHECK(all.has_value(), "{}", all.error().message);
    return *all;
}

std::string text_at(const json::object& step, const char* key, const char* otherwise = "") {
    return step.contains(key) ? step.at(key).as_string().c_str() : otherwise;
}

const api::ResourceInfo& resource_named(std::string_view plural) {
    for (const auto& one : api::all_resources())
        if (one.plural == plural) return one;
    throw std::invalid_argument(std::string(plural));
}

// An expression over the lists of objects that it names.
class Goal {
  public:
    explicit Goal(const std::string& expression) {
        std::vector<cel::Variable> variables;
        for (const auto& one : api::all_resources())
            if (expression.find(one.plural) != expression.npos &&
                lists_.emplace(one.plural, nullptr).second)
                variables.push_back({std::string(one.plural), any_});
        auto program = cel::Program::compile(expression, variables);
        if (!program) throw std::invalid_argument(program.error().message);
        program_ = std::move(*program);
    }
    base::Awaitable<bool> is_reached(api::Client* client) {
        std::vector<cel::Value> values;
        for (auto& entry : lists_) {
            api::ListOptions everything;
            const auto list = co_await client->list(resource_named(entry.key()), "", everything);
            auto& items = entry.value().emplace_array();
            for (const auto& object : list->items) {
                items.push_back(api::to_value(*object));
                items.back().at("metadata").as_object().erase("managedFields");
            }
            values.push_back(cel::Value::from_json(entry.value(), any_));
        }
        co_return program_.run(values, INT32_MAX).value.is_true();
    }
    std::string last_seen() const { return api::json_text(lists_); }

  private:
    cel::TypePtr any_ = cel::make_type(cel::Type::Kind::kDyn);
    json::object lists_;
    cel::Program program_;
};

controllers::ManagerOptions options_with_everything() {
    controllers::ManagerOptions out;
    out.node_grace = base::Millis(300);
    out.root_ca = net::make_ca("test")->certificate;
    out.token_key = base::JwsKey::read_all(net::make_signing_key()->private_pem)->front();
    out.sign_certificate = [pem = out.root_ca](const auto&) { return pem; };
    out.node_ranges.push_back(*controllers::AddressBlocks::make("10.1.0.0/22", 24));
    out.load_balancers = {.publishes = true};
    return out;
}

class TakeoverTest : public test::LiveCluster,
                     public ::testing::WithParamInterface<controllers::Row> {
  protected:
    base::Awaitable<void> play(json::array story) {
        // Never started: events are none of the writes that count.
        silent_.emplace(loop_, client_, api::EventRecorderOptions());
        std::vector<std::unique_ptr<api::Controller>> others;
        for (const auto& row : controllers::all())
            if (row.name == text_at(story.at(0).as_object(), "beside"))
                others.push_back(row.make(parts(client_, *informers_)));
        co_await start(std::move(others));
        for (const auto& step : story)
            if (!HasFailure()) co_await take(step.as_object());
        co_await stop();
        silent_.reset();
    }

  private:
    controllers::Parts parts(std::shared_ptr<api::Client> client, api::Informers& informers) {
        return {loop_,
                std::move(client),
                informers,
                options_,
                authority_,
                [this](const char*) -> api::EventRecorder& { return *silent_; },
                [this] { return api::wall_now() + later_; }};
    }

    base::Awaitable<void> take(json::object step) {
        if (const auto how = text_at(step, "pods"); !how.empty())
            run_pods(how == "run" ? make_ready : [](api::core::Pod* pod) { make_ended(pod, 0); });
        if (step.contains("days")) later_ += std::chrono::days(step.at("days").as_int64());
        if (step.contains("create") || step.contains("patch") || step.contains("delete")) {
            const auto done = co_await write(step);
            EXPECT_TRUE(done) << step << ": " << done.error().message;
        }
        if (step.contains("until")) co_await reach(text_at(step, "until"));
    }

    base::Task<void> write(json::object step) {
        const auto what = api::split_key(text_at(step, "create") + text_at(step, "patch") +
                                         text_at(step, "delete"));
        const auto& resource = resource_named(what.namespace_name);
        const std::string ns = resource.namespaced ? text_at(step, "in", "default") : "";
        if (step.contains("delete")) {
            api::DeleteOptions options;
            options.propagation_policy = text_at(step, "dependents", "Background");
            co_return co_await client_->remove(resource, ns, what.name, std::move(options));
        }
        const bool is_new = step.contains("create");
        const json::object status{{"status", step["status"]}};
        for (const char* key : {"create", "patch", "in", "status"})
            step.erase(key);
        if (is_new) {
            std::shared_ptr<api::Message> object(resource.prototype().New());
            CO_TRY_VOID(api::from_value(step, object.get()));
            auto* m = api::mutable_meta(object.get());
            m->set_name(what.name);
            m->set_namespace_(ns);
            for (auto& owner : *m->mutable_ownerreferences())
                owner.set_uid(uids_[owner.name()]);
            const api::ObjectPtr plain = object;
            CO_TRY(const auto made, co_await client_->create(resource, plain));
            uids_[what.name] = api::meta_of(*made).uid();
        } else {
            CO_TRY_VOID(co_await client_->patch(resource, ns, what.name, api::PatchType::kMerge,
                                                api::json_text(step), ""));
        }
        if (!status.at("status").is_null())
            CO_TRY_VOID(co_await client_->patch(resource, ns, what.name, api::PatchType::kMerge,
                                                api::json_text(status), "status"));
        co_return base::Status();
    }

    base::Awaitable<std::string> revision() {
        api::ListOptions everything;
        const auto list = co_await client_->list(resource_named("namespaces"), "", everything);
        co_return list->resource_version;
    }

    // One controller after the other, each of which changes one thing.
    base::Awaitable<void> reach(std::string expression) {
        Goal goal(expression);
        const bool is_idle = co_await goal.is_reached(client_.get());
        EXPECT_FALSE(is_idle) << "there is nothing to do for " << expression;
        deadline_ = std::chrono::steady_clock::now() + std::chrono::seconds(40);
        int writes = 1;
        for (bool died = true; died && !is_late();) {
            const std::string before = co_await revision();
            died = co_await live(writes, &goal);
            const std::string after = co_await revision();
            // Writes that change nothing are free.
            writes = after == before ? writes + 1 : 1;
        }
        EXPECT_FALSE(is_late()) << expression << "\n" << goal.last_seen();
    }
    bool is_late() const { return std::chrono::steady_clock::now() > deadline_; }

    // Until it dies, which is answered, or the goal has held for a while.
    base::Awaitable<bool> live(int writes, Goal* goal) {
        constexpr int kLooks = 10;
        const auto client = std::make_shared<MortalClient>(client_, writes);
        api::Informers informers(loop_, client, controllers::cache_options);
        const auto controller = GetParam().make(parts(client, informers));
        informers.start();
        (void)co_await informers.wait_synced();
        controller->start();
        for (int held = 0; held < kLooks && !client->dead() && !is_late();) {
            (void)co_await base::sleep_for(base::Millis(5));
            const bool is_reached = co_await goal->is_reached(client_.get());
            held = is_reached ? held + 1 : 0;
        }
        co_await controller->stop();
        co_await informers.stop();
        co_return client->dead();
    }

    const controllers::ManagerOptions options_ = options_with_everything();
    controllers::Authority authority_{options_.root_ca};
    std::optional<api::EventRecorder> silent_;
    std::map<std::string, std::string> uids_;  // by name
    std::chrono::days later_{0};
    base::SteadyTime deadline_;
};

TEST_P(TakeoverTest, TheNextOneFinishes) {
    ASSERT_TRUE(stories().as_object().contains(GetParam().name)) << "it has no story";
    test::on_loop(loop_, [this] { return play(stories().at(GetParam().name).as_array()); });
}

std::vector<controllers::Row> those_that_write() {
    auto rows = controllers::all();
    // It has no client, and only tells by events.
    std::erase_if(rows, [](const auto& row) { return row.name == "volume_expansion"; });
    return rows;
}

INSTANTIATE_TEST_SUITE_P(Controllers, TakeoverTest, ::testing::ValuesIn(those_that_write()),
                         [](const auto& one) { return std::string(one.param.name); });

}  // namespace
