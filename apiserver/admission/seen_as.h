#pragma once
// A write as somebody sees it who wants the resource in another version than it is written in. API
// loop.

#include "apiserver/admission/write.h"
#include "apiserver/registry/converter.h"

namespace apiserver {

// The write itself, but where a webhook has to say what its objects are in that version. `wanted`:
// null for nobody.
base::Task<AdmittedWrite> seen_as(AdmittedWrite write, const api::ResourceInfo* wanted,
                                  Converter& converter);

}  // namespace apiserver
