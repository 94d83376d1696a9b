#pragma once
// BuiltIn: the rules of a built-in kind; a row in the list of its API group (groups.h). Its
// functions are for the kind's own message: typed<f> makes of them what a row holds. Pure.

#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "api/kinds/defaults.h"
#include "api/kinds/kind_rules.h"
#include "api/kinds/place.h"

namespace kinds {

struct BuiltIn {
    Facts facts;

    // Null: there is nothing to do.

    // Sets the fields, other than defaults, that an older Kubernetes release did not store.
    void (*complete_stored)(api::Message* object) = nullptr;
    // Sets what a new object begins with (a phase, …).
    void (*prepare)(api::Message* object) = nullptr;
    // Adjusts `object` against what is stored. `subresource` is "" for the object itself.
    void (*prepare_update)(api::Message* object, const api::Message& old,
                           std::string_view subresource) = nullptr;
    // These three are as in KindRules.
    void (*prepare_delete)(api::Message* object) = nullptr;
    std::int64_t (*grace_seconds)(const api::Message& object,
                                  std::optional<std::int64_t> requested) = nullptr;
    bool (*delays_deletion)(const api::Message& object) = nullptr;
    // What is asked of each object, new or changed, after defaults. `at` is the object itself.
    void (*check)(const api::Message& object, const Place& at) = nullptr;
    // What is asked of a new object beside.
    void (*check_new)(const api::Message& object, const Place& at) = nullptr;
    // What of it may change.
    void (*check_update)(const api::Message& object, const api::Message& old,
                         const Place& at) = nullptr;
    // The same for a write of its status.
    void (*check_status)(const api::Message& object, const api::Message& old,
                         const Place& at) = nullptr;
    // The same for any other subresource: "resize", "approval".
    void (*check_part)(const api::Message& object, const api::Message& old,
                       std::string_view subresource, const Place& at) = nullptr;
    // What its writer should know though it is right. `old`: null when it is new.
    Warnings (*warnings)(const api::Message& object, const api::Message* old) = nullptr;
    // Of the types that are its own.
    Defaults defaults = {};
    // Its row in a table, in the order of columns.inc; null: name and date.
    Cells (*cells)(const api::Message& object, const CellContext& context) = nullptr;
    // A warning with each answer.
    const char* deprecation = "";
};

// A kind by its plural.
struct Row {
    std::string_view plural;
    BuiltIn rules;
};
using Rows = std::vector<Row>;

template <auto function>
struct Typed;
template <class T, void (*function)(T*)>
struct Typed<function> {
    static void call(api::Message* object) { function(static_cast<T*>(object)); }
};
template <class T, void (*function)(T*, const T&, std::string_view)>
struct Typed<function> {
    static void call(api::Message* object, const api::Message& old, std::string_view subresource) {
        function(static_cast<T*>(object), api::as<T>(old), subresource);
    }
};
template <class T, void (*function)(const T&, const Place&)>
struct Typed<function> {
    static void call(const api::Message& object, const Place& at) {
        function(api::as<T>(object), at);
    }
};
template <class T, void (*function)(const T&, const T&, const Place&)>
struct Typed<function> {
    static void call(const api::Message& object, const api::Message& old, const Place& at) {
        function(api::as<T>(object), api::as<T>(old), at);
    }
};
template <class T, void (*function)(const T&, const T&, std::string_view, const Place&)>
struct Typed<function> {
    static void call(const api::Message& object, const api::Message& old,
                     std::string_view subresource, const Place& at) {
        function(api::as<T>(object), api::as<T>(old), subresource, at);
    }
};
template <class T, Warnings (*function)(const T&, const T*)>
struct Typed<function> {
    static Warnings call(const api::Message& object, const api::Message* old) {
        return function(api::as<T>(object), static_cast<const T*>(old));
    }
};
template <class T, Cells (*function)(const T&, const CellContext&)>
struct Typed<function> {
    static Cells call(const api::Message& object, const CellContext& context) {
        return function(api::as<T>(object), context);
    }
};

template <auto function>
inline constexpr auto typed = &Typed<function>::call;

// Of the built-in resource; those without a row have the plainest rules.
const KindRules& built_in_rules(const api::ResourceInfo& resource);
// Applies the defaults and BuiltIn::complete_stored to an object that kube-apiserver stored.
void complete_stored(const api::ResourceInfo& resource, api::Message* object);

}  // namespace kinds
