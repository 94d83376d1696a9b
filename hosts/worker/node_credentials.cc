#include "hosts/worker/node_credentials.h"

#include <openssl/pem.h>

#include <boost/json.hpp>

#include "base/bytes.h"
#include "base/file.h"
#include "hosts/keys/serving_certificate.h"
#include "hosts/system/retry.h"
#include "hosts/worker/supervisor.h"

namespace tools {

namespace {

// Unlike net::make_request(), with the group of nodes.
base::Result<net::CertificateRequest> make_node_request(const std::string& name) {
    TRY(net::CertificateRequest out, net::make_request("system:node:" + name));
    const std::shared_ptr<BIO> pipe(BIO_new(BIO_s_mem()), BIO_free);
    BIO_puts(pipe.get(), (out.request + out.key).c_str());
    const std::shared_ptr<X509_REQ> request(
        PEM_read_bio_X509_REQ(pipe.get(), nullptr, nullptr, nullptr), X509_REQ_free);
    const std::shared_ptr<EVP_PKEY> key(
        PEM_read_bio_PrivateKey(pipe.get(), nullptr, nullptr, nullptr), EVP_PKEY_free);
    const unsigned char group[] = "system:nodes";
    if (!request || !key || BIO_reset(pipe.get()) != 1 ||
        X509_NAME_add_entry_by_txt(X509_REQ_get_subject_name(request.get()), "O", MBSTRING_UTF8,
                                   group, -1, 0, 0) != 1 ||
        i2d_re_X509_REQ_tbs(request.get(), nullptr) <= 0 ||
        X509_REQ_sign(request.get(), key.get(), EVP_sha256()) == 0 ||
        PEM_write_bio_X509_REQ(pipe.get(), request.get()) != 1)
        return base::internal_error("cannot create the node's CSR");
    char* text = nullptr;
    const long size = BIO_get_mem_data(pipe.get(), &text);
    out.request.assign(text, std::size_t(size));
    return out;
}

// A certificate from `path` that expires with the node's client certificate.
base::Status renew_derived(const WorkerView& view, std::string_view path, const std::string& file) {
    // PEM ignores this line.
    const std::string basis = "# " + view.address + " " + stamp_of(worker_file("pki/node.pem"));
    if (base::read_file(file).value_or("").starts_with(basis)) return {};
    TRY(const auto own, net::make_request(view.config.name));
    TRY(const json::value response,
        node_api().call("POST", std::string(path),
                        json::object{{"request", own.request}, {"address", view.address}}));
    return update_file(file, basis + own.key + string_at(response, "/certificate"));
}

}  // namespace

ApiEndpoint node_api() {
    const std::string own = worker_file("pki/node.pem");
    const std::string url = balancer_url(Entrance::kAnyClient, kBalancerPort);
    return {url, {{worker_file("pki/ca.crt")}, {own}, {own}}, base::Millis(5000)};
}

base::Result<std::string> request_node_certificate(const ApiEndpoint& api, const std::string& name,
                                                   base::Millis patience) {
    const std::string path = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    TRY(const net::CertificateRequest own, make_node_request(name));
    const json::object spec{{"request", base::base64_encode(own.request)},
                            {"signerName", "kubernetes.io/kube-apiserver-client-kubelet"},
                            {"usages", json::array{"digital signature", "client auth"}}};
    TRY(const json::value made,
        api.call(
            "POST", path,
            json::object{{"metadata", json::object{{"generateName", "node-"}}}, {"spec", spec}}));
    const std::string csr = string_at(made, "/metadata/name");
    return retry_for(patience, [&]() -> base::Result<std::string> {
        TRY(const json::value now, api.call("GET", path + "/" + csr));
        TRY(const std::string pem, base::base64_decode(string_at(now, "/status/certificate")));
        if (!pem.empty()) return own.key + pem;
        return base::unavailable(
            "the node's certificate was not issued; run kubectl describe csr " + csr);
    });
}

base::Status renew_node_certificates(const WorkerView& view) {
    const std::string client = worker_file("pki/node.pem");
    TRY(const std::string pem, base::read_file(client));
    TRY(const auto info, in_context(net::parse_certificate(pem), client));
    const auto now = hosts::Clock::now(), issued = info.not_before + net::kBackdating;
    if (now > info.not_after)
        return base::unavailable(
            "The node's certificate has expired. Run there what coxctl token "
            "create --worker prints.");
    if (now > issued + (info.not_after - issued) / 2 ||
        (!view.cluster.issuer.empty() && info.issuer != view.cluster.issuer)) {
        TRY(const std::string renewed,
            request_node_certificate(node_api(), view.config.name, base::Millis(5000)));
        TRY_VOID(update_file(client, renewed));
    }
    return renew_derived(view, hosts::kServingPath, worker_file("pki/serving.pem"));
}

base::Status renew_dns_credentials(const WorkerView& view) {
    const std::string directory = worker_file(kDnsCredentials);
    TRY_VOID(update_file(directory + "/ca.crt", view.cluster.ca));
    TRY_VOID(
        update_file(directory + "/kubeconfig", worker_kubeconfig(directory, Entrance::kCoreDns)));
    return renew_derived(view, hosts::kDnsClientPath, directory + "/node.pem");
}

}  // namespace tools
