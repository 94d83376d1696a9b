#pragma once
// What the kinds of the group resource say of devices. Pure.

#include <google/protobuf/repeated_field.h>

#include <set>
#include <string>
#include <string_view>

#include "api/kinds/built_in.h"
#include "api/kinds/place.h"

namespace k8s::io::api::resource::v1 {
class DeviceClaim;
class DeviceConfiguration;
class DeviceSelector;
class DeviceTaint;
}  // namespace k8s::io::api::resource::v1
namespace k8s::io::apimachinery::pkg::runtime {
class RawExtension;
}

namespace kinds {

namespace devices = ::k8s::io::api::resource::v1;
template <class T>
using Listed = google::protobuf::RepeatedPtrField<T>;
inline constexpr int kMostDeviceEntries = 32;

// What a claim asks for.
void check_device_claim(const devices::DeviceClaim& claim, const Place& at);
// The names that its parts have: "request", "request/subrequest".
std::set<std::string> requests_of(const devices::DeviceClaim& claim);
void check_request_name(const std::string& name, const std::set<std::string>& known,
                        const Place& at);
void check_request_names(const Listed<std::string>& names, const std::set<std::string>& known,
                         const Place& at);
void check_selectors(const Listed<devices::DeviceSelector>& selectors, const Place& at);
void check_configuration(const devices::DeviceConfiguration& configuration, const Place& at);
// A JSON object that its driver understands.
void check_device_data(const api::runtime::RawExtension& data, const Place& at);
// "name" or "example.com/name".
void check_attribute_name(std::string_view name, const Place& at);
// "one/two": a set of devices that a driver has. `numbered`: a fault says which part it is in.
void check_pool_name(const std::string& name, const Place& at, bool numbered = false);

void check_device_taint(const devices::DeviceTaint& taint, const Place& at);
// What a pod waits for before it is bound, and what ends its waiting.
void check_binding(const Listed<std::string>& conditions, const Listed<std::string>& failures,
                   const Place& at);

BuiltIn resource_slice_rules();

}  // namespace kinds
