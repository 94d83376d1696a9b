#pragma once
// Converts the API objects that earlier releases have stored, which are all roles and bindings.
// Each migration recognizes the old form, and does nothing to today's. Pure.
//
//   1. A ClusterRole of data format 1 has rules that grant too much.
//   2. Its `admin`, `edit` and `view` have rules that a user has added, and are not aggregated.
//   3. Its binding system:node names all nodes.
//   4. A binding that kube-apiserver has written repeats its subjects.
//
// Any other object is served as it is stored, like one that kube-apiserver has written: it gets its
// defaults when it is read, and validation accepts a field that an update leaves unchanged.

#include "api/object.h"

namespace apiserver {

// Whether a built-in role or binding may have the form of data format 1, which lacks an annotation.
bool needs_migration(const api::Message& stored);

// 1 and 3, for a built-in role or binding that needs_migration(). False if nothing changes.
bool migrate_grants(api::Message* stored);

// 2: adds the user's rules of the ClusterRole `stored` to `part`, a role that it will aggregate.
void migrate_added_rules(const api::Message& stored, api::Message* part);

// 4, for any built-in role or binding. False if nothing changes.
bool migrate_subjects(api::Message* stored);

}  // namespace apiserver
