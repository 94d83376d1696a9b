#include "api/kinds/core/volume_files.h"

#include <fmt/format.h>

#include <set>

#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/environment.h"
#include "api/kinds/core/signer_name.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

void check_items(const google::protobuf::RepeatedPtrField<core::KeyToPath>& items,
                 const Place& at) {
    for (int i = 0; i < items.size(); ++i) {
        (at[i] / "key").needs(items[i].key());
        (at[i] / "path").needs(items[i].path(), bad_free_path);
        if (items[i].has_mode()) check_mode(items[i].mode(), at[i] / "mode");
    }
}

void check_downward_files(
    const google::protobuf::RepeatedPtrField<core::DownwardAPIVolumeFile>& items, const Place& at) {
    for (const auto& file : items) {
        (at / "path").needs(file.path(), bad_free_path);
        if (file.has_fieldref()) {
            check_field_reference(file.fieldref(), at / "fieldRef",
                                  {"metadata.annotations", "metadata.labels", "metadata.name",
                                   "metadata.namespace", "metadata.uid"});
            if (file.has_resourcefieldref())
                at.invalid("resource",
                           "fieldRef and resourceFieldRef can not be specified simultaneously");
        } else if (file.has_resourcefieldref()) {
            check_resource_reference(file.resourcefieldref(), at / "resourceFieldRef", true);
        } else {
            at.required("one of fieldRef and resourceFieldRef is required");
        }
        if (file.has_mode()) check_mode(file.mode(), at / "mode");
    }
}

namespace {

void check_trust_bundle(const core::ClusterTrustBundleProjection& p, const Place& at) {
    const bool by_name = p.has_name(), by_signer = p.has_signername();
    if (by_name && by_signer) {
        at.invalid_json(go_json(p), "only one of name and signerName may be used");
    } else if (by_name) {
        if (p.name().empty()) (at / "name").required("must be a valid object name");
        const std::string name = p.name().substr(p.name().rfind(':') + 1);
        const std::string wrong = api::bad_dns1123_subdomain(name);
        if (!wrong.empty())
            (at / "name").invalid(p.name(), "not a valid clustertrustbundlename: " + wrong);
        if (p.has_labelselector())
            (at / "labelSelector")
                .invalid_json(go_json(p.labelselector()),
                              "labelSelector must be unset if name is specified");
    } else if (by_signer) {
        if (p.signername().empty()) (at / "signerName").required("must be a valid signer name");
        check_signer(p.signername(), at / "signerName");
        if (p.has_labelselector()) check_selector(p.labelselector(), at / "labelSelector");
    } else {
        at.required("either name or signerName must be specified");
    }
    (at / "path").needs(p.path(), bad_free_path);
}

void check_token(const core::ServiceAccountTokenProjection& token, const Place& at,
                 const Place& projected) {
    constexpr std::int64_t kLeast = 600, kMost = std::int64_t{1} << 32;
    const Place expires = at / "expirationSeconds";
    if (!token.has_expirationseconds())
        expires.required();
    else if (token.expirationseconds() < kLeast)
        expires.invalid_number(token.expirationseconds(),
                               "may not specify a duration less than 10 minutes");
    else if (token.expirationseconds() > kMost)
        expires.invalid_number(token.expirationseconds(),
                               "may not specify a duration larger than 2^32 seconds");
    (projected / "path").needs(token.path(), bad_free_path);
}

void check_certificate(const core::PodCertificateProjection& c, const Place& at) {
    check_signer(c.signername(), at / "signerName");
    check_user_annotations(c.userannotations(), at / "userAnnotations");
    (at / "keyType")
        .is_one_of(c.keytype(),
                   {"RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"});
    if (c.has_maxexpirationseconds()) {
        const std::int32_t most = longest_pod_certificate_s(c.signername());
        const Place place = at / "maxExpirationSeconds";
        if (c.maxexpirationseconds() < kShortestPodCertificateS)
            place.invalid_number(c.maxexpirationseconds(),
                                 "if provided, maxExpirationSeconds must be >= 3600");
        if (c.maxexpirationseconds() > most)
            place.invalid_number(
                c.maxexpirationseconds(),
                fmt::format("if provided, maxExpirationSeconds must be <= {}", most));
    }
    if (c.credentialbundlepath().empty() && c.keypath().empty() && c.certificatechainpath().empty())
        at.required(
            "specify at least one of credentialBundlePath, keyPath, and certificateChainPath");
    const auto check_path = [&at](const std::string& path, const char* field) {
        if (!path.empty()) (at / field).obeys(path, bad_free_path);
    };
    check_path(c.credentialbundlepath(), "credentialBundlePath");
    check_path(c.keypath(), "keyPath");
    check_path(c.certificatechainpath(), "certificateChainPath");
}

// Where files of all sources go: each path once.
class Paths {
  public:
    explicit Paths(const Place& at) : at_(at) {}
    // `shown`: what the message names.
    void take(const std::string& path, const std::string& shown) {
        if (!path.empty() && !taken_.insert(path).second)
            at_.invalid(shown, "conflicting duplicate paths");
    }
    void take(const std::string& path) { take(path, path); }

  private:
    const Place& at_;
    std::set<std::string> taken_;
};

void check_projection(const core::VolumeProjection& source, const Place& at, const Place& volume,
                      Paths* paths) {
    const auto check_object = [&](const auto& object, const char* field) {
        const std::string& name = object.localobjectreference().name();
        (at / field / "name").needs(name);
        check_items(object.items(), at / field / "items");
        for (const auto& item : object.items())
            paths->take(item.path(), name);
    };
    if (source.has_secret()) check_object(source.secret(), "secret");
    if (source.has_configmap()) check_object(source.configmap(), "configMap");
    if (source.has_downwardapi()) {
        check_downward_files(source.downwardapi().items(), at / "downwardAPI");
        for (const auto& file : source.downwardapi().items())
            paths->take(file.path());
    }
    if (source.has_serviceaccounttoken()) {
        const Place token = at / "serviceAccountToken";
        check_token(source.serviceaccounttoken(), token, volume);
    }
    if (source.has_clustertrustbundle()) {
        check_trust_bundle(source.clustertrustbundle(), at / "clusterTrustBundle");
        paths->take(source.clustertrustbundle().path());
    }
    if (source.has_podcertificate()) {
        const auto& c = source.podcertificate();
        check_certificate(c, at / "podCertificate");
        paths->take(c.credentialbundlepath());
        paths->take(c.keypath());
        paths->take(c.certificatechainpath());
    }
    const std::array given{source.has_secret(),
                           source.has_configmap(),
                           source.has_downwardapi(),
                           source.has_serviceaccounttoken(),
                           source.has_clustertrustbundle(),
                           source.has_podcertificate()};
    if (std::ranges::count(given, true) > 1)
        at.forbidden("may not specify more than 1 volume type per source");
}

}  // namespace

void check_projected(const core::ProjectedVolumeSource& volume, const Place& at) {
    if (volume.has_defaultmode()) check_mode(volume.defaultmode(), at / "defaultMode");
    Paths paths(at);
    for (int i = 0; i < volume.sources_size(); ++i)
        check_projection(volume.sources(i), (at / "sources")[i], at, &paths);
}

}  // namespace kinds
