#include "test/cluster_sim/story.h"

#include <boost/algorithm/string/replace.hpp>
#include <boost/algorithm/string/split.hpp>
#include <map>
#include <set>

#include "api/codec/yaml.h"
#include "base/check.h"
#include "base/random.h"

namespace cluster_sim {
namespace {

namespace json = boost::json;

class Generator {
  public:
    Generator(const json::value& grammar, std::uint64_t seed)
        : grammar_(grammar), random_(base::Random(seed).next()) {}

    Story story() {
        const auto& themes = grammar_.at("themes").as_object();
        for (int i = random_.chance(1, 3) ? 2 : 1; i > 0; --i)
            themes_.emplace(one_of(themes).key());
        if (const auto* only = grammar_.as_object().if_contains("only");
            only && !themes_.contains(only->as_string().c_str()))
            return {};
        json::array disturbances;
        for (auto i = random_.between(1, 4); i > 0; --i)
            disturbances.push_back(one_of(grammar_.at("disturbances").as_array()));
        // Some invariants are strictest without faults.
        const bool is_calm = random_.chance(1, 5);
        Story out;
        for (const auto& pattern : grammar_.at("background").as_array())
            if (!is_calm && random_.chance(1, 3))
                out.emplace_back(step(pattern, "a")).erase("wait");
        for (const auto& theme : themes_)
            for (const auto& pattern : themes.at(theme).at("setup").as_array())
                out.push_back(step(pattern, "a"));
        for (auto i = random_.between(8, 20); i > 0; --i) {
            const bool disturbs = !is_calm && random_.chance(1, 3);
            const auto& pattern =
                one_of(disturbs ? disturbances : themes.at(one_of(themes_)).at("steps").as_array());
            out.push_back(step(pattern, random_.chance(3, 5) ? "a" : "b"));
            // A fault matters only if something happens while it lasts.
            if (disturbs && random_.chance(3, 4)) out.back().erase("wait");
        }
        if (random_.chance(1, 6)) out.push_back({{"check", "new-leader"}});
        return out;
    }

  private:
    template <class Items>
    const typename Items::value_type& one_of(const Items& items) {
        return *std::next(items.begin(), random_.below(items.size()));
    }

    Step step(const json::value& pattern, std::string name) {
        name_ = std::move(name);
        Step out = expand(pattern).as_object();
        if (out.contains("apply") && includes("mutations~"))
            out["mutations"] = static_cast<int>(random_.between(1, 3));
        out["wait"] = expand("$wait");
        // Two steps with one seed could give two objects the same UID.
        int seed = static_cast<int>(random_.below(1000));
        while (!seeds_.insert(seed).second)
            ++seed;
        out["seed"] = seed;
        return out;
    }

    bool includes(const std::string& key) {
        const auto mark = key.find('~');
        if (mark == std::string::npos) return true;
        if (mark + 1 < key.size())
            return themes_.contains(key.substr(mark + 1)) && random_.chance(2, 3);
        return enabled_.emplace(key, random_.chance(1, 2)).first->second && random_.chance(1, 2);
    }

    std::string choose(std::string text) {
        for (auto bar = text.find('|'); bar != std::string::npos; bar = text.find('|')) {
            const auto open = text.rfind('(', bar);
            const auto close = text.find(')', bar);
            CHECK(open < bar && close < text.size(), "grammar: no parentheses in {}", text);
            std::vector<std::string> options;
            boost::split(options, text.substr(open + 1, close - open - 1),
                         [](char c) { return c == '|'; });
            text.replace(open, close - open + 1, one_of(options));
        }
        return boost::replace_all_copy(text, "NAME", name_);
    }

    json::value expand_text(const std::string& pattern) {
        const std::string text = choose(pattern);
        if (text == "KIND")
            return one_of(grammar_.at("themes").at(one_of(themes_)).at("kinds").as_array());
        if (text.starts_with('$')) {
            const auto* rule = grammar_.at("rules").as_object().if_contains(text.substr(1));
            CHECK(rule != nullptr, "grammar: no rule {}", text);
            return expand(rule->is_array() ? one_of(rule->get_array()) : *rule);
        }
        if (text != pattern)
            if (auto scalar = api::parse_json(text)) return *scalar;
        return json::string(text);
    }

    json::value expand(const json::value& pattern) {
        if (pattern.is_string()) return expand_text(std::string(pattern.get_string()));
        if (pattern.is_array()) {
            json::array out;
            for (const auto& item : pattern.get_array())
                out.push_back(expand(item));
            return out;
        }
        if (!pattern.is_object()) return pattern;
        json::object out;
        for (const auto& field : pattern.get_object()) {
            const std::string key = choose(field.key());
            if (!includes(key)) continue;
            const auto value = expand(field.value());
            if (!key.starts_with("..."))
                out[key.substr(0, key.find('~'))] = value;
            else
                for (const auto& inner : value.as_object())
                    out[inner.key()] = inner.value();
        }
        return out;
    }

    const json::value& grammar_;
    base::Random random_;
    std::set<std::string> themes_;
    std::map<std::string, bool> enabled_;  // by optional key
    std::set<int> seeds_ = {0, 1};         // those of the steps, and of the cluster's start
    std::string name_;
};

void shrink_fields(json::object* object, const std::function<bool()>& still_fails) {
    // Removing one of these only makes the step invalid.
    static const std::set<std::string> kNeeded = {
        "apply", "patch", "delete", "fault", "with",     "seed",       "kind",
        "name",  "spec",  "image",  "app",   "metadata", "containers", "template"};
    for (const auto& field : json::object(*object)) {
        if (!kNeeded.contains(field.key())) {
            const json::object before = *object;
            object->stable_erase(field.key());
            if (still_fails()) continue;
            *object = before;
        }
        auto* value = &object->at(field.key());
        if (value->is_array() && !value->get_array().empty()) value = &value->get_array()[0];
        if (value->is_object()) shrink_fields(&value->get_object(), still_fails);
    }
}

}  // namespace

std::string text_at(const Step& step, std::string_view key, std::string_view otherwise) {
    return step.contains(key) ? std::string(step.at(key).as_string()) : std::string(otherwise);
}

std::int64_t number_at(const Step& step, std::string_view key, std::int64_t otherwise) {
    return step.contains(key) ? step.at(key).as_int64() : otherwise;
}

Story generate(const json::value& grammar, std::uint64_t seed) {
    return Generator(grammar, seed).story();
}

Story shrink(Story story, const std::function<bool(const Story&)>& still_fails) {
    for (std::size_t size = 0; size != story.size();) {
        size = story.size();
        for (std::size_t i = size; i-- > 0;) {
            Story shorter = story;
            shorter.erase(shorter.begin() + i);
            bool fails = still_fails(shorter);
            // Perhaps only the time that the step took is needed.
            if (const auto wait = number_at(story[i], "wait"); !fails && i > 0 && wait > 0) {
                shorter[i - 1]["wait"] = number_at(story[i - 1], "wait") + wait;
                fails = still_fails(shorter);
            }
            if (fails) story = std::move(shorter);
        }
    }
    for (auto& step : story)
        shrink_fields(&step, [&] { return still_fails(story); });
    return story;
}

std::string format_story(const Story& story) {
    std::string out;
    for (const auto& step : story)
        out += "- " + api::json_text(step) + "\n";
    return out;
}

base::Result<Story> parse_story(std::string_view yaml) {
    TRY(const auto steps, api::parse_yaml(yaml));
    if (!steps.is_array()) return base::invalid_argument("a story must be a list of steps");
    Story out;
    for (const auto& step : steps.get_array()) {
        if (!step.is_object())
            return base::invalid_argument(fmt::format("step {} is not a map", out.size() + 1));
        out.push_back(step.get_object());
    }
    return out;
}

}  // namespace cluster_sim
