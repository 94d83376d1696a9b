// What objects are refused for, and what their writers are warned of: test/data/kinds. rules.tsv
// has the rules of upstream's API server, by id; the other files have objects that break them:
//
//   == apps/v1 Deployment      the lines below are of this kind, up to the next such line
//   {…}                        an object that is right
//   C7 C8 CHANGES => FAULTS    a new object; the rules that it shows may be left out
//   C9 update CHANGES => …     a PUT of the changed object on the right one
//   C9 update CHANGES -> CHANGES => …    … on the right one after the first changes
//   C9 status CHANGES => …     the same for its status, or another subresource
//   W1 warns CHANGES => …      a new object that is taken; "warns-update" for a changed one
//   C10 elsewhere TEST         the rule is tested there
//   C11 absent REASON          it cannot apply here
//
// requests.http has what only a whole server can show (test/integration/answers_test.py).
//
// CHANGES: a JSON pointer and what is to stand there (nothing: it is removed), several with " & "
// between them; "-" for none. FAULTS: the first line of each, with " + " between them; "-" for
// none.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <set>

#include "api/codec/json.h"
#include "api/patch/patch.h"
#include "api/kinds/kind.h"
#include "test/support/source_root.h"

namespace kinds {
namespace {

namespace json = boost::json;
const std::string kData = source_root() + "/test/data/kinds/";

// Up to `mark`, which is taken away; all of it where there is none.
std::string_view take(std::string_view* text, std::string_view mark) {
    const auto end = std::min(text->find(mark), text->size());
    const auto out = text->substr(0, end);
    text->remove_prefix(std::min(end + mark.size(), text->size()));
    return out;
}

json::value changed(const json::value& object, std::string_view changes) {
    json::array patch;
    while (!changes.empty() && changes != "-") {
        std::string_view one = take(&changes, " & ");
        const auto path = take(&one, " ");
        if (one.empty())
            patch.push_back({{"op", "remove"}, {"path", path}});
        else
            patch.push_back(
                {{"op", "add"}, {"path", path}, {"value", api::parse_json(one).value()}});
    }
    return api::json_patch(object, patch).value();
}

std::unique_ptr<api::Message> read(const api::ResourceInfo& resource, const json::value& object) {
    std::unique_ptr<api::Message> out(resource.prototype().New());
    const auto read = api::from_value(object, out.get());
    EXPECT_TRUE(read) << (read ? "" : read.error().message);
    if (api::meta_of(*out).uid().empty() && !resource.storage_prefix.empty())
        api::mutable_meta(out.get())->set_uid("u");
    return out;
}

template <class List>
std::string joined(const List& list) {
    return list.empty() ? "-" : fmt::format("{}", fmt::join(list, " + "));
}

std::string in_words(const FieldErrors& errors) {
    std::vector<std::string> out;
    for (const auto& error : errors) {
        const std::string text = error.to_string();
        out.push_back(text.substr(0, text.find('\n')));
    }
    return joined(out);
}

std::unique_ptr<api::Message> made(const api::ResourceInfo& resource, const json::value& object) {
    auto out = read(resource, object);
    prepare_create(resource, out.get());
    set_defaults(resource, out.get());
    return out;
}

std::string answer(const api::ResourceInfo& resource, const json::value& right,
                   std::string_view verb, std::string_view changes) {
    if (verb.empty())
        return in_words(validate_create(resource, *made(resource, changed(right, changes))));
    if (verb == "warns")
        return joined(
            rules_of(resource).warnings(*made(resource, changed(right, changes)), nullptr));
    json::value before = right;
    if (changes.find(" -> ") != changes.npos) before = changed(right, take(&changes, " -> "));
    // Status and all: what the server keeps of it is not looked at here.
    auto old = read(resource, before);
    set_defaults(resource, old.get());
    auto now = read(resource, changed(before, changes));
    const std::string subresource =
        verb.starts_with("warns-") || verb == "update" ? "" : std::string(verb);
    set_defaults(resource, now.get());
    prepare_update(resource, now.get(), *old, subresource);
    if (verb == "warns-update") return joined(rules_of(resource).warnings(*now, old.get()));
    return in_words(validate_update(resource, *now, *old, subresource));
}

std::set<std::string, std::less<>> all_rules() {
    std::set<std::string, std::less<>> out;
    std::ifstream in(kData + "rules.tsv");
    for (std::string line; std::getline(in, line);)
        out.insert(line.substr(0, line.find('\t')));
    return out;
}

bool is_id(std::string_view word) {
    return word.size() > 1 && std::string_view("CGW").find(word[0]) != word.npos &&
           word.find_first_not_of("0123456789", 1) == word.npos;
}

// The words before a line's first that is none.
std::vector<std::string> take_ids(std::string_view* line) {
    std::vector<std::string> out;
    while (is_id(line->substr(0, line->find(' '))))
        out.emplace_back(take(line, " "));
    return out;
}

std::set<std::string, std::less<>> ids_in(const std::filesystem::path& file) {
    std::set<std::string, std::less<>> out;
    std::ifstream in(file);
    for (std::string text; std::getline(in, text);) {
        std::string_view line = text;
        for (auto& id : take_ids(&line))
            out.insert(std::move(id));
    }
    return out;
}

TEST(RulesTest, ObjectsAreRefusedForWhatUpstreamRefusesThemFor) {
    const auto rules = all_rules();
    std::set<std::string, std::less<>> shown, absent;
    for (const auto& file : std::filesystem::directory_iterator(kData)) {
        if (file.path().extension() == ".http") shown.merge(ids_in(file.path()));
        if (file.path().extension() != ".txt") continue;
        std::ifstream in(file.path());
        const api::ResourceInfo* resource = nullptr;
        json::value right;
        for (std::string text; std::getline(in, text);) {
            SCOPED_TRACE(file.path().filename().string() + ": " + text);
            std::string_view line = text;
            if (line.empty() || line.starts_with('#')) continue;
            if (line.starts_with("== ")) {
                line.remove_prefix(3);
                const auto version = take(&line, " ");
                resource = api::find_kind(version, line);
                ASSERT_NE(resource, nullptr);
                ASSERT_TRUE(std::getline(in, text));
                right = api::parse_json(text).value();
                EXPECT_EQ(answer(*resource, right, "", "-"), "-");
                continue;
            }
            const std::vector<std::string> ids = take_ids(&line);
            std::string_view verb;
            if (!line.starts_with('/') && !line.starts_with("- ")) verb = take(&line, " ");
            for (const auto& id : ids) {
                EXPECT_TRUE(rules.contains(id)) << id;
                (verb == "absent" ? absent : shown).insert(id);
            }
            if (verb == "absent" || verb == "elsewhere") continue;
            const auto changes = take(&line, " => ");
            ASSERT_NE(resource, nullptr);
            EXPECT_EQ(answer(*resource, right, verb, changes), line);
        }
    }
    for (const auto& id : shown)
        absent.erase(id);
    for (const auto& id : rules)
        EXPECT_TRUE(shown.contains(id) || absent.contains(id)) << id << " has no line";
    std::map<char, std::size_t> of;
    for (const auto& id : rules)
        ++of[id[0]];
    const auto count = [](const auto& ids, bool warnings) {
        return std::count_if(ids.begin(), ids.end(),
                             [=](const auto& id) { return (id[0] == 'W') == warnings; });
    };
    fmt::print("{} of {} rules, and {} cannot apply; {} of {} warnings, and {} cannot\n",
               count(shown, false), of['C'] + of['G'], count(absent, false), count(shown, true),
               of['W'], count(absent, true));
}

}  // namespace
}  // namespace kinds
