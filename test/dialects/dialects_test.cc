// Replays what Go's libraries made of generated inputs (test/conformance/dialects/). The cases are
// in test/data/dialects/, or in the directory that COXSWAIN_DIALECTS names.

#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <chrono>
#include <cstdlib>
#include <functional>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/cron_schedule.h"
#include "api/patch/patch.h"
#include "api/quantity.h"
#include "api/schema/cel/convert.h"
#include "api/schema/cel/formats.h"
#include "api/schema/cel/program.h"
#include "api/schema/cel/regex.h"
#include "api/selector.h"
#include "api/status.h"
#include "api/url.h"
#include "base/bytes.h"
#include "base/file.h"
#include "base/pem.h"
#include "base/x509.h"
#include "net/chain_verifier.h"
#include "net/gzip.h"
#include "net/tls_session.h"
#include "test/support/source_root.h"

namespace {

namespace json = boost::json;

using Input = std::vector<std::string>;
using Outcome = base::Result<json::value>;

constexpr std::int64_t kOracleTime = 1'700'000'000;

struct Rules {
    bool compares_errors = false;
    // Whether docs/features.md lists the difference, given our result and the library's.
    std::function<bool(const Input&, const Outcome&, const json::value&)> is_listed;
};

// Replaces what is not UTF-8, as the oracle's encoder has.
json::value through_json(const json::value& value) {
    return api::parse_json(api::json_text(value)).value();
}

void replay(const std::string& dialect, const std::function<Outcome(const Input&)>& ours,
            const Rules& rules = {}) {
    const char* given = std::getenv("COXSWAIN_DIALECTS");
    const std::string directory = given != nullptr ? given : source_root() + "/test/data/dialects";
    const auto zipped = base::read_file(directory + "/" + dialect + ".jsonl.gz");
    ASSERT_TRUE(zipped) << zipped.error().message;
    std::istringstream lines(net::gunzip(*zipped, std::size_t{1} << 30).value());
    int cases = 0;
    int different = 0;
    for (std::string line; std::getline(lines, line); ++cases) {
        const json::value recorded = api::parse_json(line).value();
        const auto input = json::value_to<Input>(recorded.at(0));
        const json::value& expected = recorded.at(1);
        const json::value* error =
            expected.is_object() ? expected.get_object().if_contains("error") : nullptr;
        const Outcome found = ours(input);
        const bool agrees =
            found ? through_json(*found) == expected
                  : error != nullptr &&
                        (!rules.compares_errors || error->as_string() == found.error().message);
        if (agrees || (rules.is_listed && rules.is_listed(input, found, expected))) continue;
        if (constexpr int kMaxShown = 20; ++different <= kMaxShown)
            ADD_FAILURE() << line << "\nCoxswain: "
                          << (found ? api::json_text(*found) : found.error().message);
    }
    EXPECT_GT(cases, 100);
    EXPECT_EQ(different, 0) << "of " << cases;
}

void free_stack(STACK_OF(X509) * stack) {
    sk_X509_pop_free(stack, X509_free);
}

TEST(Dialects, Certificates) {
    replay("certificates", [](const Input& in) -> Outcome {
        const std::unique_ptr<X509_STORE, base::Free<X509_STORE_free>> store(X509_STORE_new());
        for (const auto& trusted : base::certificates_in(in[0]))
            X509_STORE_add_cert(store.get(), trusted.get());
        // A handshake decodes them without further checks.
        const std::unique_ptr<STACK_OF(X509), base::Free<free_stack>> sent(sk_X509_new_null());
        for (const auto& block : base::pem_blocks(in[1])) {
            const auto* der = reinterpret_cast<const unsigned char*>(block.bytes.data());
            X509* certificate = d2i_X509(nullptr, &der, std::ssize(block.bytes));
            if (certificate == nullptr) return net::tls_error("cannot decode a certificate");
            sk_X509_push(sent.get(), certificate);
        }
        const std::unique_ptr<X509_STORE_CTX, base::Free<X509_STORE_CTX_free>> context(
            X509_STORE_CTX_new());
        X509_STORE_CTX_init(context.get(), store.get(), sk_X509_value(sent.get(), 0), sent.get());
        if (net::verify_certificate_chain(context.get(),
                                          {!in[2].empty(), in[2], kOracleTime, true}))
            return json::value(true);
        return base::invalid_argument(
            X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get())));
    });
}

TEST(Dialects, Pem) {
    replay("pem", [](const Input& in) -> Outcome {
        json::array out;
        for (const auto& block : base::pem_blocks(in[0]))
            out.push_back({block.type, block.has_headers, base::hex_encode(block.bytes)});
        return json::value(out);
    });
}

TEST(Dialects, JsonPatch) {
    replay("json-patch", [](const Input& in) -> Outcome {
        const auto patched = api::json_patch(json::parse(in[0]), json::parse(in[1]));
        return patched ? *patched : json::value(api::http_status(patched.error()));
    });
}

TEST(Dialects, MergePatch) {
    replay("merge-patch", [](const Input& in) -> Outcome {
        return api::merge_patch(json::parse(in[0]), json::parse(in[1]));
    });
}

TEST(Dialects, Patterns) {
    const auto matches = [](const Input& in) -> Outcome {
        TRY(const auto regex, api::Regex::compile(in[0]));
        json::array out;
        for (std::size_t i = 1; i < in.size(); ++i) {
            const auto all = regex.find_all(in[i]);
            EXPECT_EQ(regex.matches(in[i]), !all.empty()) << in[0] << " in " << in[i];
            EXPECT_EQ(regex.find(in[i]), all.empty() ? "" : all[0]) << in[0] << " in " << in[i];
            out.push_back(json::value_from(all));
        }
        return json::value(out);
    };
    replay("patterns", matches, {.compares_errors = true});
}

TEST(Dialects, LabelSelectors) {
    replay("label-selectors", [](const Input& in) -> Outcome {
        TRY(const auto selector, api::LabelSelector::parse(in[0]));
        const json::value sets = json::parse(in[1]);
        json::array out;
        for (const auto& set : sets.as_array())
            out.push_back(
                selector.matches(json::value_to<std::map<std::string, std::string>>(set)));
        return json::value(out);
    });
}

TEST(Dialects, FieldSelectors) {
    replay("field-selectors", [](const Input& in) -> Outcome {
        TRY(const auto selector, api::FieldSelector::parse(in[0]));
        json::array out;
        for (const auto& term : selector.terms())
            out.push_back({term.field, term.equal, term.value});
        return json::value(out);
    });
}

TEST(Dialects, Urls) {
    replay("urls", [](const Input& in) -> Outcome {
        TRY(const auto url, api::Url::parse(in[0]));
        return json::value{
            url.scheme,       url.user.value_or(""),  url.host,       url.host_name(), url.port(),
            url.escaped_path, url.query.value_or(""), url.fragment(), url.text()};
    });
}

TEST(Dialects, Formats) {
    replay("formats",
           [](const Input& in) -> Outcome { return json::value(api::has_format(in[0], in[1])); });
}

TEST(Dialects, Quantities) {
    const auto canonical = [](const Input& in) -> Outcome {
        TRY(const std::string text, api::canonical_quantity(in[0]));
        return json::value(text);
    };
    const auto is_capped = [](const Input&, const Outcome& ours, const json::value& theirs) {
        return ours && ours->as_string().ends_with("9223372036854775807") && theirs.is_string();
    };
    replay("quantities", canonical, {.is_listed = is_capped});
}

TEST(Dialects, Cron) {
    replay("cron", [](const Input& in) -> Outcome {
        using Clock = std::chrono::system_clock;
        TRY(const auto schedule, api::CronSchedule::parse(in[0], ""));
        const auto next = schedule.next(Clock::from_time_t(kOracleTime));
        return json::value(next ? Clock::to_time_t(*next) : 0);
    });
}

TEST(Dialects, Yaml) {
    const auto has_bare_colon = [](const Input&, const Outcome& ours, const json::value&) {
        return !ours && ours.error().message.ends_with("found unexpected ':'");
    };
    replay("yaml", [](const Input& in) { return api::parse_yaml(in[0]); },
           {.is_listed = has_bare_colon});
}

TEST(Dialects, CelLibraries) {
    namespace cel = api::cel;
    std::map<std::string, cel::Program> programs;
    replay("cel", [&programs](const Input& in) -> Outcome {
        if (!programs.contains(in[0])) {
            const auto text = cel::make_type(cel::Type::Kind::kString);
            TRY(programs[in[0]], cel::Program::compile(in[0], {{"s", text}, {"t", text}}));
        }
        const std::vector<cel::Value> values = {in[1], in[2]};
        const cel::Value value = programs[in[0]].run(values, 1'000'000).value;
        if (value.is_error()) return base::invalid_argument(value.error_message());
        api::Budget budget;
        return cel::to_json(value, &budget).value_or(nullptr);
    });
}

}  // namespace
