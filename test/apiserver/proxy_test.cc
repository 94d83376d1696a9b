// What is passed on, and where to: the pure part of apiserver/proxy.

#include <gtest/gtest.h>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/status.h"
#include "apiserver/proxy/availability.h"
#include "apiserver/handlers/connection.h"
#include "apiserver/proxy/front_proxy.h"
#include "apiserver/proxy/headers.h"
#include "apiserver/proxy/kubelets.h"
#include "apiserver/proxy/links.h"
#include "apiserver/handlers/pod_streams.h"
#include "apiserver/handlers/resource_proxy.h"

namespace apiserver {
namespace {

template <class T>
T read(const std::string& yaml) {
    T out;
    EXPECT_TRUE(api::from_value(api::parse_yaml(yaml).value(), &out)) << yaml;
    return out;
}

std::string text_of(const net::Headers& headers) {
    std::string out;
    for (const auto& [name, value] : headers)
        out += name + "=" + value + ";";
    return out;
}

TEST(PassedHeaders, FieldsAreNotMultipliedByConnectionOptionsOrGroups) {
    const auto cpu_for = [](std::size_t count) {
        net::Request request;
        net::Headers groups;
        std::string options;
        for (int i = 0; i < 10'000; ++i)
            request.headers.add("h" + std::to_string(i), "");
        for (std::size_t i = 0; i < count; ++i) {
            options += "b,";
            groups.add("h2", "group");
        }
        request.headers.add("connection", options + " H0");
        request.headers.add("connection", "h1");
        const std::clock_t began = std::clock();
        EXPECT_EQ(passed_response_headers(request.headers).size(), 9998U);
        net::Headers passed = passed_request_headers(request);
        override_headers(groups, &passed);
        EXPECT_EQ(passed.size(), 9997 + count);
        return std::clock() - began;
    };
    // A quadratic cost is over 100 times as high.
    EXPECT_LT(cpu_for(10'000), 20 * cpu_for(1) + CLOCKS_PER_SEC / 20);
}

TEST(PassedHeaders, AreTheMessagesAndNotTheConnectionsOrTheClients) {
    net::Request request;
    request.remote_address = "10.0.0.9:555";
    request.headers = {{"Host", "api:6443"},
                       {"Authorization", "Bearer secret"},
                       {"X-Remote-User", "root"},
                       {"X-Remote-Extra-a", "b"},
                       {"Impersonate-User", "root"},
                       {"Connection", "keep-alive, X-Hop"},
                       {"X-Hop", "1"},
                       {"Transfer-Encoding", "chunked"},
                       {"X-Forwarded-For", "1.2.3.4"},
                       {"Sec-WebSocket-Protocol",
                        "base64url.bearer.authorization.k8s.io.c2VjcmV0, v5.channel.k8s.io"},
                       {"Accept", "application/json"},
                       {"Accept", "text/plain"}};
    EXPECT_EQ(text_of(passed_request_headers(request)),
              "sec-websocket-protocol=v5.channel.k8s.io;accept=application/json;accept=text/plain;"
              "x-forwarded-for=1.2.3.4, 10.0.0.9;");
    EXPECT_EQ(offered_token(request.headers.get("sec-websocket-protocol")), "secret");
    EXPECT_EQ(text_of(passed_response_headers({{"Connection", "close"},
                                               {"Keep-Alive", "5"},
                                               {"Content-Length", "3"},
                                               {"Set-Cookie", "a=b"}})),
              "content-length=3;set-cookie=a=b;");
}

TEST(PassedHeaders, SayWhoTheUserIs) {
    User user{"jane", "7", {"dev", "ops"}};
    user.extra["example.com/Pro ject"] = {"x", "y"};
    net::Headers headers;
    add_user(user, &headers);
    EXPECT_EQ(text_of(headers),
              "x-remote-user=jane;x-remote-uid=7;x-remote-group=dev;x-remote-group=ops;"
              "x-remote-extra-example.com%2fpro%20ject=x;"
              "x-remote-extra-example.com%2fpro%20ject=y;");
}

TEST(PassedLocation, LeadsBackThroughTheProxy) {
    const char* const cases[][2] = {
        {"/login?next=/", "/p/login?next=/"},   {"http://10.0.0.7:80/a", "/p/a"},
        {"http://10.0.0.7:80", "/p/"},          {"https://example.com/a", "https://example.com/a"},
        {"//example.com/a", "//example.com/a"}, {"next", "next"},
    };
    for (const auto& [location, expected] : cases)
        EXPECT_EQ(passed_location(location, "10.0.0.7:80", "/p"), expected);
}

TEST(ProxyNames, HaveASchemeAndAPortWhereTheyLike) {
    const auto show = [](std::string_view text) {
        const auto name = parse_proxy_name(text);
        return name ? name->scheme + "|" + name->name + "|" + name->port : "none";
    };
    EXPECT_EQ(show("web"), "|web|");
    EXPECT_EQ(show("web:http"), "|web|http");
    EXPECT_EQ(show("https:web:8443"), "https|web|8443");
    EXPECT_EQ(show("https:web:"), "https|web|");
    for (const char* bad : {"", ":80", "ftp:web:1", "a:b:c:d"})
        EXPECT_EQ(show(bad), "none") << bad;
}

TEST(ProxyPaths, StayAsTheyCame) {
    const char* const cases[][2] = {
        {"/api/v1/nodes/n/proxy/metrics?a=b", "/metrics?a=b"},
        {"/api/v1/nodes/n/proxy/a%2Fb//c/", "/a%2Fb//c/"},
        {"/api/v1/nodes/n/proxy/", "/"},
        {"/api/v1/nodes/n/proxy", ""},
        {"/api/v1/nodes/n/proxy?x=1", "?x=1"},
        {"//api/v1//nodes/n/proxy/x", "/x"},
    };
    for (const auto& [target, expected] : cases)
        EXPECT_EQ(behind_parts(target, 5), expected) << target;
}

TEST(Containers, AreNamedOrTheOnlyOne) {
    const auto one = read<api::core::Pod>("{metadata: {name: p}, spec: {containers: [{name: a}]}}");
    const auto two = read<api::core::Pod>(
        "{metadata: {name: p}, spec: {containers: [{name: a}, {name: b}], initContainers: [{name: "
        "i}]}}");
    const auto show = [](const api::core::Pod& pod, const char* asked) {
        const auto name = container_of(pod, asked);
        return name ? *name : name.error().message;
    };
    EXPECT_EQ(show(one, ""), "a");
    EXPECT_EQ(show(two, "i"), "i");
    EXPECT_EQ(show(two, ""),
              "a container name must be specified for pod p, choose one of: [i a b]");
    EXPECT_EQ(show(one, "x"), "container x is not valid for pod p");
}

TEST(ProxyPaths, MeanNothingHere) {
    // Who watches does so at the other server; the right that is asked for is one to get.
    EXPECT_EQ(parse_request("GET", "/api/v1/nodes/n/proxy/pods?watch=1")->verb, Verb::kGet);
}

TEST(StreamQueries, SpeakAsKubeletsDo) {
    const auto info = [](const std::string& query) {
        return *parse_request("GET", "/api/v1/namespaces/n/pods/p/log?" + query);
    };
    const char* const streams[][2] = {
        {"command=ls&command=-l%20a&stdin=true&stdout=1&stderr=false&tty=0&container=c",
         "input=1&output=1&command=ls&command=-l%20a"},
        {"ports=80,8200&ports=443", "port=80%2C8200%2C443"},
        {"tty=0&tty=1", ""},
    };
    for (const auto& [query, expected] : streams) {
        RequestInfo request = info(query);
        request.subresource = request.param("ports").empty() ? "exec" : "portforward";
        const auto options = connection_options(api::resource_of<api::core::Pod>(), request);
        ASSERT_TRUE(options) << query;
        EXPECT_EQ(stream_query(api::to_value(**options).as_object()), expected) << query;
    }
    const char* const logs[][2] = {
        {"follow=true&previous=false&timestamps&tailLines=5&limitBytes=9&container=c",
         "follow=true&timestamps=true&limitBytes=9&tailLines=5"},
        {"sinceTime=2024-01-01T00%3A00%3A00Z", "sinceTime=2024-01-01T00%3A00%3A00Z"},
        {"tailLines=-1", "must be greater than or equal to 0"},
        {"limitBytes=0", "must be greater than 0"},
        {"tailLines=many", "tailLines is not a number: \"many\""},
        {"sinceSeconds=1&sinceTime=2024-01-01T00%3A00%3A00Z", "at most one of"},
        {"stream=Stdout", "may not be specified"},
    };
    for (const auto& [query, expected] : logs) {
        const auto made = log_query(info(query));
        const std::string got = made ? *made : made.error().message;
        EXPECT_NE(got.find(expected), got.npos) << query << ": " << got;
    }
}

TEST(Kubelets, AreReachedByTheBestAddress) {
    const auto node = read<api::core::Node>(
        "{status: {addresses: [{type: Hostname, address: one}, {type: ExternalIP, address: "
        "1.1.1.1}, "
        "{type: InternalIP, address: 10.0.0.1}], daemonEndpoints: {kubeletEndpoint: {Port: "
        "999}}}}");
    KubeletOptions options;
    EXPECT_EQ(kubelet_of(node, options)->to_string(), "10.0.0.1:999");
    options.address_types = {"InternalDNS", "Hostname"};
    EXPECT_EQ(kubelet_of(node, options)->to_string(), "one:999");
    options.address_types = {"InternalDNS"};
    EXPECT_NE(kubelet_of(node, options).error().message.find("no preferred addresses found"),
              std::string::npos);
    EXPECT_TRUE(kubelet_tls(node, options).skip_verify);
    options.authority.file = "ca.crt";
    EXPECT_FALSE(kubelet_tls(node, options).skip_verify);
    EXPECT_TRUE(kubelet_tls(node, options, true).skip_verify);
}

TEST(Kubelets, OfWorkersMustHaveTheirNodesCertificate) {
    const auto node = read<api::core::Node>("{metadata: {name: a, labels: {coxswain-worker: ''}}}");
    KubeletOptions options;
    options.worker_authority.file = "users-ca.crt";
    for (const char* authority : {"", "users-ca.crt"}) {
        options.authority.file = authority;
        const net::ClientTls tls = kubelet_tls(node, options, true);
        EXPECT_FALSE(tls.skip_verify);
        EXPECT_EQ(tls.ca.file + " " + tls.server_name, "users-ca.crt CN=system:node:a");
    }
    options.authority.file = "own.crt";
    EXPECT_EQ(kubelet_tls(node, options).server_name, "");
}

TEST(Availability, IsJudgedInUpstreamsWords) {
    const auto remote = read<APIService>(
        "{spec: {group: g, version: v1, service: {namespace: default, name: s, port: 443}}}");
    const auto service =
        read<api::core::Service>("{spec: {type: ClusterIP, ports: [{name: https, port: 443}]}}");
    const auto slice = [](const std::string& yaml) {
        return std::make_shared<const api::discovery::EndpointSlice>(
            read<api::discovery::EndpointSlice>(yaml));
    };
    const auto reason = [&](const APIService& of, const api::core::Service* s,
                            std::vector<api::Ptr<api::discovery::EndpointSlice>> slices) {
        const auto now = judge(of, s, slices);
        return now ? now->status + " " + now->reason : "ask";
    };
    const auto ready =
        slice("{endpoints: [{addresses: [10.0.0.1]}], ports: [{name: https, port: 8443}]}");
    const auto unready = slice(
        "{endpoints: [{addresses: [10.0.0.1], conditions: {ready: false}}], ports: [{name: https, "
        "port: 8443}]}");
    auto other_port = remote;
    other_port.mutable_spec()->mutable_service()->set_port(80);
    auto external = service;
    external.mutable_spec()->set_type("ExternalName");
    EXPECT_EQ(reason(read<APIService>("{spec: {group: g, version: v1}}"), nullptr, {}),
              "True Local");
    EXPECT_EQ(reason(remote, nullptr, {}), "False ServiceNotFound");
    EXPECT_EQ(reason(other_port, &service, {ready}), "False ServicePortError");
    EXPECT_EQ(reason(remote, &service, {}), "False EndpointsNotFound");
    EXPECT_EQ(reason(remote, &service, {unready}), "False MissingEndpoints");
    EXPECT_EQ(reason(remote, &service, {unready, ready}), "ask");
    EXPECT_EQ(reason(remote, &external, {}), "ask");
}

TEST(RemoteResources, StandInAggregatedDiscovery) {
    const auto read_list = read_resources(
        R"({"kind":"APIResourceList","resources":[
            {"name":"things/status","singularName":"","namespaced":true,"kind":"Thing","verbs":["get"]},
            {"name":"things","singularName":"thing","namespaced":true,"kind":"Thing","verbs":["get","list"],"shortNames":["th"]},
            {"name":"things/scale","namespaced":true,"group":"autoscaling","version":"v1","kind":"Scale","verbs":["get"]}]})",
        "g", "v1");
    ASSERT_TRUE(read_list);
    EXPECT_EQ(
        boost::json::serialize(*read_list),
        R"([{"resource":"things","responseKind":{"kind":"Thing","group":"g","version":"v1"},"scope":"Namespaced","singularResource":"thing","verbs":["get","list"],"shortNames":["th"],"subresources":[{"subresource":"status","responseKind":{"kind":"Thing","group":"g","version":"v1"},"verbs":["get"]},{"subresource":"scale","responseKind":{"kind":"Scale","group":"autoscaling","version":"v1"},"verbs":["get"]}]}])");
    for (const char* bad : {"", "[]", "{}", R"({"resources":[{}]})", R"({"resources":[1]})"})
        EXPECT_FALSE(read_resources(bad, "g", "v1")) << bad;
}

TEST(PassedPage, HasLinksThatLeadThroughTheProxy) {
    const std::pair<const char*, const char*> kPages[] = {
        {R"(<a href="/a">href="/a"</a>)", R"(<a href="/p/a">href="/a"</a>)"},
        {"<IMG alt=/a SRC='http://h/a'>\xff<form action=/b>",
         "<IMG alt=/a SRC='/p/a'>\xff<form action=/p/b>"},
        {"<a href=a><a href=//other/a>", "<a href=a><a href=//other/a>"},
        {"<script src=/s>'<a href=/a>'</script><!--<a href=/a>",
         "<script src=/p/s>'<a href=/a>'</script><!--<a href=/a>"},
        {"", ""}};
    for (const auto& [sent, passed] : kPages)
        EXPECT_EQ(passed_page(sent, "h", "/p"), passed);
}

TEST(FrontProxyAuthority, IsFollowedByAnotherInTime) {
    const auto now = std::chrono::system_clock::now();
    constexpr auto kYear = std::chrono::hours(24 * 365);
    const auto first = FrontProxyAuthority::make(nullptr);
    ASSERT_TRUE(first);
    EXPECT_FALSE(first->is_due(now));
    EXPECT_TRUE(first->is_due(now + 9 * kYear));
    const auto second = FrontProxyAuthority::make(&*first);
    EXPECT_EQ(second->believed, second->pair.certificate + first->pair.certificate);
    // A server whose clock is 20 years ahead dates a CA. A correct one repairs it.
    const auto early = second->redated(now + 20 * kYear);
    const auto repaired = early->redated(now);
    EXPECT_LE(net::parse_certificate(repaired->pair.certificate)->not_before, now);
    EXPECT_EQ(repaired->pair.key, second->pair.key);
    EXPECT_EQ(repaired->believed, repaired->pair.certificate + first->pair.certificate);
    // Only a CA that had expired before the last one began is dropped.
    EXPECT_TRUE(FrontProxyAuthority::make(&*second)->believed.ends_with(second->believed));
    EXPECT_FALSE(FrontProxyAuthority::make(&*early)->believed.ends_with(first->pair.certificate));
    EXPECT_EQ(FrontProxyAuthority::from_json(second->to_json())->believed, second->believed);
    EXPECT_FALSE(FrontProxyAuthority::from_json("{}"));
}

}  // namespace
}  // namespace apiserver
