#include "apiserver/admission/seen_as.h"

#include "api/schema/custom_resource.h"

namespace apiserver {

base::Task<AdmittedWrite> seen_as(AdmittedWrite write, const api::ResourceInfo* wanted,
                                  Converter& converter) {
    if (wanted == nullptr || wanted == write.asked || !wanted->converted_by_webhook)
        co_return write;
    if (write.object) {
        CO_TRY(const auto object, co_await converter.convert(write.object, *write.asked, *wanted));
        write.object = api::clone(*object);
    }
    if (write.old) {
        CO_TRY(write.old, co_await converter.convert(write.old, *write.asked, *wanted));
    }
    co_return write;
}

}  // namespace apiserver
