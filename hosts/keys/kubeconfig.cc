#include "hosts/keys/kubeconfig.h"

#include <fmt/format.h>

#include "base/bytes.h"

namespace hosts {

std::string kubeconfig(std::string_view server, std::string_view authority,
                       const net::KeyPair& user) {
    std::string trust, who = "{}";
    if (!authority.empty()) {
        trust = fmt::format("\n    certificate-authority-data: {}", base::base64_encode(authority));
        who = fmt::format("\n    client-certificate-data: {}\n    client-key-data: {}",
                          base::base64_encode(user.certificate), base::base64_encode(user.key));
    }
    return fmt::format(
        "apiVersion: v1\nkind: Config\nclusters:\n- name: coxswain\n  cluster:\n    server: {}{}\n"
        "users:\n- name: admin\n  user: {}\ncontexts:\n- name: coxswain\n  context:\n    cluster: "
        "coxswain\n    user: admin\ncurrent-context: coxswain\n",
        server, trust, who);
}

}  // namespace hosts
