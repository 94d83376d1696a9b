#pragma once
// Kinds of the core group whose rules fill a file of their own.

#include "api/kinds/built_in.h"

namespace kinds {

BuiltIn binding_rules();
BuiltIn claim_rules();
BuiltIn config_map_rules();
BuiltIn endpoints_rules();
BuiltIn event_rules();
BuiltIn limit_range_rules();
BuiltIn node_rules();
BuiltIn pod_rules();
BuiltIn quota_rules();
BuiltIn secret_rules();
BuiltIn service_rules();
BuiltIn volume_rules();

}  // namespace kinds
