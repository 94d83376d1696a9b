#include "api/kinds/core/volume_vendors.h"

#include <re2/re2.h>

#include <algorithm>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "base/ascii.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

std::string bad_driver(std::string_view name) {
    return api::bad_dns1123_subdomain(base::to_lower(name));
}

std::string bad_iscsi_name(std::string_view name) {
    static const re2::RE2 kIqn(R"(iqn\.\d{4}-\d{2}\.([[:alnum:]\-.]+)(:[^,;*&$|\s]+)$)");
    static const re2::RE2 kEui(R"(^eui.[[:alnum:]]{16}$)");
    static const re2::RE2 kNaa(R"(^naa.[[:alnum:]]{32}$)");
    const auto fits = [name](const re2::RE2& pattern) {
        return re2::RE2::PartialMatch(std::string(name), pattern);
    };
    if (name.starts_with("iqn")) return fits(kIqn) ? "" : "must be valid format";
    if (name.starts_with("eui")) return fits(kEui) ? "" : "must be valid format";
    if (name.starts_with("naa")) return fits(kNaa) ? "" : "must be valid format";
    return "must be valid format starting with iqn, eui, or naa";
}

// "host:port", several with commas between them.
bool is_registry(std::string_view text) {
    for (;;) {
        const auto comma = text.find(',');
        const auto one = text.substr(0, comma);
        const auto colon = one.rfind(':');
        const bool has_port = colon != one.npos;
        const bool is_bare = !one.starts_with('[') && one.find(':') != colon;
        if (!has_port || is_bare) return false;
        if (comma == text.npos) return true;
        text.remove_prefix(comma + 1);
    }
}

}  // namespace

void check_iscsi(const core::Volume& volume, const Place& volume_at) {
    constexpr std::size_t kLongest = 64;
    const auto& v = volume.volumesource().iscsi();
    const Place at = volume_at / "iscsi";
    (at / "targetPortal").needs(v.targetportal());
    (at / "iqn").needs(v.iqn(), bad_iscsi_name);
    (at / "lun").is_within(v.lun(), 0, 255);
    if ((v.chapauthdiscovery() || v.chapauthsession()) && !v.has_secretref())
        (at / "secretRef").required();
    if (!v.has_initiatorname()) return;
    (at / "initiatorname").obeys(v.initiatorname(), bad_iscsi_name);
    if (volume.name().size() + 1 + v.targetportal().size() > kLongest)
        (volume_at / "name")
            .invalid(volume.name(),
                     "Total length of <volume name>:<iscsi.targetPortal> must be under 64 "
                     "characters if iscsi.initiatorName is specified.");
}

void check_azure_disk(const core::AzureDiskVolumeSource& v, const Place& at) {
    (at / "diskName").needs(v.diskname());
    (at / "diskURI").needs(v.diskuri());
    if (v.has_cachingmode())
        (at / "cachingMode").is_one_of(v.cachingmode(), {"None", "ReadOnly", "ReadWrite"});
    if (!v.has_kind()) return;
    (at / "kind").is_one_of(v.kind(), {"Dedicated", "Managed", "Shared"});
    if (v.kind() == "Managed" && !v.diskuri().starts_with("/subscriptions/"))
        (at / "diskURI")
            .not_supported(v.diskuri(),
                           {"/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/"
                            "microsoft.compute/disks/{disk-id}"});
    if (v.kind() != "Managed" && !v.diskuri().starts_with("https://"))
        (at / "diskURI")
            .not_supported(
                v.diskuri(),
                {"https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd"});
}

void check_flocker(const core::FlockerVolumeSource& v, const Place& at) {
    if (v.datasetname().empty() && v.datasetuuid().empty())
        at.required("one of datasetName and datasetUUID is required");
    if (!v.datasetname().empty() && !v.datasetuuid().empty())
        at.invalid("resource", "datasetName and datasetUUID can not be specified simultaneously");
    if (v.datasetname().find('/') != std::string::npos)
        (at / "datasetName").invalid(v.datasetname(), "must not contain '/'");
}

void check_fc(const core::FCVolumeSource& v, const Place& at) {
    const Place names = at / "targetWWNs";
    if (v.targetwwns().empty() && v.wwids().empty())
        names.required("must specify either targetWWNs or wwids, but not both");
    if (!v.targetwwns().empty() && !v.wwids().empty())
        names.invalid_json(api::json_text(api::to_value(v).at("targetWWNs")),
                           "targetWWNs and wwids can not be specified simultaneously");
    if (v.targetwwns().empty()) return;
    if (!v.has_lun())
        (at / "lun").required("lun is required if targetWWNs is specified");
    else
        (at / "lun").is_within(v.lun(), 0, 255);
}

void check_flex(const core::FlexVolumeSource& v, const Place& at) {
    (at / "driver").needs(v.driver());
    for (const auto& [key, value] : v.options()) {
        const std::string below = "." + base::to_lower(key.substr(0, key.find('/')));
        if (below.ends_with(".kubernetes.io") || below.ends_with(".k8s.io"))
            (at / "options")
                .key(key)
                .invalid(key, "kubernetes.io and k8s.io namespaces are reserved");
    }
}

void check_csi(const core::CSIVolumeSource& v, const Place& at) {
    constexpr std::size_t kLongest = 63;
    const Place driver = at / "driver";
    if (driver.needs(v.driver())) {
        if (v.driver().size() > kLongest) driver.too_long(kLongest);
        driver.obeys(v.driver(), bad_driver);
    }
    if (!v.has_nodepublishsecretref()) return;
    const std::string& secret = v.nodepublishsecretref().name();
    if (secret.empty())
        (at / "nodePublishSecretRef" / "name").required();
    else
        (at / "name").obeys(secret, api::bad_dns1123_subdomain);
}

void check_quobyte(const core::QuobyteVolumeSource& v, const Place& at) {
    constexpr std::size_t kLongest = 64;
    constexpr const char* kPairs = "must be a host:port pair or multiple pairs separated by commas";
    if (v.registry().empty())
        (at / "registry").required(kPairs);
    else if (v.tenant().size() > kLongest)
        (at / "tenant").required("must be a UUID and may not exceed a length of 64 characters");
    else if (!is_registry(v.registry()))
        (at / "registry").invalid(v.registry(), kPairs);
    (at / "volume").needs(v.volume());
}

void check_storage_os(const core::StorageOSVolumeSource& v, const Place& at) {
    (at / "volumeName").needs(v.volumename(), api::bad_dns1123_label);
    if (!v.volumenamespace().empty())
        (at / "volumeNamespace").obeys(v.volumenamespace(), api::bad_dns1123_label);
    if (v.has_secretref()) (at / "secretRef" / "name").needs(v.secretref().name());
}

}  // namespace kinds
