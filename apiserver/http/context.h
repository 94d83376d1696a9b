#pragma once
// How handlers read a body and respond.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/budget.h"
#include "api/codec/json.h"
#include "api/scheme.h"
#include "apiserver/audit/trail.h"
#include "apiserver/request/user.h"
#include "apiserver/request/context.h"
#include "apiserver/http/request_metrics.h"
#include "apiserver/registry/registry.h"
#include "base/loop.h"
#include "api/kinds/table.h"
#include "net/server.h"

namespace apiserver {

// How the client wants its tables.
kinds::TableOptions table_options(const RequestContext& context);

// Answers. Each ends the exchange. Objects are shown in the form that was asked for: as a table's
// row, or with nothing but their metadata.
void respond_object(RequestContext& context, int status, const api::Message& object,
                    api::TypeMeta type);
void respond_object(RequestContext& context, int status, const api::ObjectPtr& held,
                    api::TypeMeta type);
// Whether JSON is to have line breaks.
bool is_pretty(const RequestContext& context);
void respond_cached(RequestContext& context, const Cached& object);
void respond_json(RequestContext& context, int status, std::string body,
                  std::string_view content_type = "application/json");

// The body that read_write() answered as an object. `expected` is the kind that the path implies;
// another kind is a bad request. Unknown fields are treated as ?fieldValidation says.
struct DecodedBody {
    std::unique_ptr<api::Message> object;
    api::TypeMeta type;
};
base::Result<DecodedBody> decode_body(RequestContext& context, std::string_view body,
                                      std::string_view message_name, api::TypeMeta expected);
// What ?fieldValidation says of unknown and duplicate fields: Ignore; Warn (as when absent), which
// becomes warnings; Strict, which is a bad request.
base::Status judge_unknown(RequestContext& context, const api::JsonProblems& problems);
// From the body and the query, which may say the same things.
base::Result<api::DeleteOptions> decode_delete_options(RequestContext& context,
                                                       std::string_view body);
// The delete option for corrupt objects. decode_delete_options() moves it to the query.
inline constexpr const char* kUnsafeDelete = "ignoreStoreReadErrorWithClusterBreakingPotential";

}  // namespace apiserver
