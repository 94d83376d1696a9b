#pragma once
// What conditions and policies may ask of the authorizer about a write. API loop.

#include "apiserver/admission/write.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/registry/registry.h"

namespace apiserver {

struct WriteAccess {
    api::cel::Value authorizer;        // of the writer
    api::cel::Value request_resource;  // a check of what is written
};
// `checks` outlives it.
WriteAccess access_of(AccessChecks& checks, const AdmittedWrite& write,
                      const WriteContext& context);

}  // namespace apiserver
