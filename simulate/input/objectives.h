#pragma once
// What the user requires of workloads and Services, from flags, a scenario and annotations. Pure.

#include "api/object.h"
#include "simulate/input/field.h"

namespace simulate {

struct Objective {
    struct Count {
        int of(int pods) const { return is_percent ? (pods * amount + 99) / 100 : amount; }

        int amount = 0;
        bool is_percent = false;
    };

    std::optional<Count> min_available;
    std::optional<base::Millis> max_downtime;
    bool is_ignored = false;
};

struct Objectives {
    struct Rule {
        std::string pattern;  // a glob for IDs such as "Deployment shop/web"
        Field fields;
    };

    // Adds an item of a scenario's `objectives`. Its file keeps any error.
    void add(const Field& item);
    // Later rules override earlier ones, and all override the annotations of `object`, which may be
    // null. InvalidArgument names the object and the annotation.
    base::Result<Objective> of(const std::string& id, const api::Message* object) const;
    // Whether its namespace is judged.
    bool covers(const std::string& id) const;
    // InvalidArgument if a rule or a namespace matches none of `ids`, since a typo would pass.
    base::Status validate(const std::vector<std::string>& ids) const;

    std::vector<Rule> rules;
    std::vector<std::string> namespaces;  // globs; empty: all
    base::Millis tolerated_downtime{0};   // where no objective has a maximum
};

}  // namespace simulate
