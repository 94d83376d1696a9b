package main

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"time"
)

const (
	plain  = "application/json"
	apply  = "application/apply-patch+yaml"
	merge  = "application/merge-patch+json"
	table  = "application/json;as=Table;v=v1;g=meta.k8s.io"
	names  = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
	groups = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
	core   = "/api/v1/namespaces/default/"
	routes = "/apis/gateway.networking.k8s.io/v1/namespaces/default/httproutes"
	crds   = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	rbac   = "/apis/rbac.authorization.k8s.io/v1/"
	admit  = "/apis/admissionregistration.k8s.io/v1/"
)

func repeat(count int, item func(int) string) string {
	items := make([]string, count)
	for i := range items {
		items[i] = item(i)
	}
	return strings.Join(items, ",")
}

func podSpec(i int) string {
	return `"containers":[` + repeat(2, func(c int) string {
		return f(`{"name":"c%d","image":"registry.example/app-%d:v1","ports":[{"containerPort":%d}],"env":[%s],"resources":{"requests":{"cpu":"100m","memory":"128Mi"}},"readinessProbe":{"httpGet":{"path":"/healthz","port":8080}},"securityContext":{"runAsNonRoot":true}}`,
			c, i, 8080+c, repeat(12, func(e int) string { return f(`{"name":"SETTING_%d","value":"v-%d"}`, e, i*e) }))
	}) + "]"
}

func pod(prefix string) func(int) {
	return func(i int) {
		post(core+"pods", f(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"%s-%d","labels":{"set":%[1]q}},"spec":{"schedulerName":"none",%[3]s}}`, prefix, i, podSpec(i)))
	}
}

func deployment(query string) func(int) {
	return func(i int) {
		call("PATCH", f("/apis/apps/v1/namespaces/default/deployments/d%d?fieldManager=gitops%s", i, query), apply,
			f(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"d%d"},"spec":{"replicas":0,"selector":{"matchLabels":{"app":"d%[1]d"}},"template":{"metadata":{"labels":{"app":"d%[1]d"}},"spec":{%s}}}}`, i, podSpec(i)))
	}
}

func route(i int) {
	call("PATCH", f("%s/r%d?fieldManager=gitops", routes, i), apply,
		f(`{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{"name":"r%d"},"spec":{"parentRefs":[{"name":"edge"}],"hostnames":["r%[1]d.example.com"],"rules":[%s]}}`, i, repeat(5, func(r int) string {
			return f(`{"matches":[{"path":{"value":"/v%d"}}],"filters":[{"type":"RequestHeaderModifier","requestHeaderModifier":{"set":[{"name":"x-route","value":"%d"}]}}],"backendRefs":[{"name":"s%[2]d","port":80}]}`, r, i)
		})))
}

func routeStatus(reason string) func(int) {
	return func(i int) {
		call("PATCH", f("%s/r%d/status", routes, i), merge, f(`{"status":{"parents":[{"parentRef":{"name":"edge"},"controllerName":"example.com/edge","conditions":[{"type":"Accepted","status":"True","reason":%q,"message":"","lastTransitionTime":"2027-01-01T00:00:00Z"}]}]}}`, reason))
	}
}

func builtIn() {
	measure("ConfigMap: create", 2000, func(i int) {
		post(core+"configmaps", f(`{"metadata":{"name":"c%d"},"data":{"a":%q}}`, i, strings.Repeat("key: value\n", 50)))
	})
	measure("ConfigMap: get", 3000, get(core+"configmaps/c1", plain))
	measure("ConfigMap: get on a new connection", 400, func(int) {
		c := connect()
		must(io.ReadAll(open(c, "GET", core+"configmaps/c1", plain, "").Body))
		c.CloseIdleConnections()
	})
	measure("Deployment: apply a new one", 200, deployment(""))
	measure("Deployment: apply unchanged", 200, deployment(""))
	measure("Deployment: apply, dry run", 200, deployment("&dryRun=All"))
	measure("Pod without replicas: create", 1000, pod("p"))
	touched := func(item, list, media string) func(int) {
		return func(i int) {
			call("PATCH", f("%s%d", item, i), merge, f(`{"metadata":{"annotations":{"at":"%d"}}}`, time.Now().UnixNano()))
			call("GET", list, media, "")
		}
	}
	measure("Pods: change one, list as JSON", 20, touched(core+"pods/p-", core+"pods", plain))
	measure("Pods: change one, list as a table", 20, touched(core+"pods/p-", core+"pods", table))
	measure("Pods: change one, list metadata", 20, touched(core+"pods/p-", core+"pods", names))
	measure("Helm release of 300 KB: create", 100, func(i int) {
		data := make([]byte, 225_000)
		rand.Read(data)
		text := base64.StdEncoding.EncodeToString
		post(core+"secrets", f(`{"metadata":{"name":"h%d","labels":{"name":"app%d"}},"type":"helm.sh/release.v1","data":{"release":%q}}`, i, i/10, text([]byte(text(data)))))
	})
	measure("Helm history: list ten", 40, func(i int) { get(f("%ssecrets?labelSelector=name%%3Dapp%d", core, i/4), plain)(0) })
	measure("Namespace: create", 100, func(i int) { post("/api/v1/namespaces", f(`{"metadata":{"name":"n%d"}}`, i)) })
	measure("ClusterRoleBinding: create", 1500, func(i int) {
		post(rbac+"clusterrolebindings", f(`{"metadata":{"name":"b%d"},"roleRef":{"kind":"ClusterRole","name":"view"},"subjects":[{"kind":"User","name":"u%[1]d"}]}`, i))
	})
	measure("SubjectAccessReview", 2000, func(i int) {
		post("/apis/authorization.k8s.io/v1/subjectaccessreviews", f(`{"spec":{"user":"u%d","resourceAttributes":{"verb":"get","resource":"pods","namespace":"default"}}}`, i))
	})
	measure("Token: request and review", 500, func(int) {
		t := decode[struct{ Status struct{ Token string } }](post(core+"serviceaccounts/default/token", `{"spec":{}}`))
		post("/apis/authentication.k8s.io/v1/tokenreviews", f(`{"spec":{"token":%q}}`, t.Status.Token))
	})
}

func custom(crd string) {
	post(crds, crd)
	post(crds, `{"metadata":{"name":"flows.example.com"},"spec":{"group":"example.com","scope":"Cluster","names":{"plural":"flows","kind":"Flow"},"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}`)
	time.Sleep(8 * time.Second)
	measure("HTTPRoute: apply a new one", 500, route)
	measure("HTTPRoute: apply unchanged", 500, route)
	measure("HTTPRoute: patch status", 500, routeStatus("First"))
	measure("HTTPRoutes: list as JSON", 30, get(routes, plain))
	measure("HTTPRoutes: list as a table", 30, get(routes, table))
	for range 20 {
		go io.Copy(io.Discard, open(connect(), "GET", routes+"?watch=true", plain, "").Body)
	}
	measure("HTTPRoute: patch status, 20 watchers", 500, routeStatus("Second"))
	measure("Workflow of 1,000 steps: create", 30, func(i int) {
		post("/apis/example.com/v1/flows", f(`{"apiVersion":"example.com/v1","kind":"Flow","metadata":{"name":"w%d"},"status":{"steps":{%s}}}`, i, repeat(1000, func(s int) string {
			return f(`"s%d":{"name":"w%d.step-%[1]d","phase":"Running","startedAt":"2027-01-01T00:00:00Z","children":["s%[3]d"],"usage":{"cpu":%[1]d,"memory":7}}`, s, i, s+1)
		})))
	})
	measure("Workflow of 1,000 steps: patch one", 30, func(i int) {
		call("PATCH", f("/apis/example.com/v1/flows/w%d", i), merge, `{"status":{"steps":{"s7":{"phase":"Succeeded"}}}}`)
	})
	measure("CRD of 200 KB with CEL: create", 30, func(i int) {
		post(crds, strings.ReplaceAll(crd, "gateway.networking.k8s.io", f("g%d.example.com", i)))
	})
	time.Sleep(35 * time.Second) // upstream's controllers discover CRDs every 30 s
	measure("Discovery", 300, get("/apis", groups))
	measure("OpenAPI v3 of apps/v1", 100, get("/openapi/v3/apis/apps/v1", plain))
	measure("OpenAPI v2", 20, get("/openapi/v2", "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"))
	measure("Metrics", 30, get("/metrics", "text/plain"))
}

func admission() {
	rule := `[{"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE"],"resources":["pods"]}]`
	for i := range 20 {
		post(admit+"validatingadmissionpolicies", f(`{"metadata":{"name":"p%d"},"spec":{"matchConstraints":{"objectSelector":{"matchLabels":{"set":"checked"}},"resourceRules":%s},"validations":[{"expression":"object.spec.containers.all(c, c.image.matches('^registry[.]example/.+:v[0-9]+$') && c.env.all(e, e.name != 'SECRET_%[1]d'))"}]}}`, i, rule))
		post(admit+"validatingadmissionpolicybindings", f(`{"metadata":{"name":"p%d"},"spec":{"policyName":"p%[1]d","validationActions":["Deny"]}}`, i))
	}
	hook, bundle := webhook(func(path string, review []byte) string {
		uid := decode[struct{ Request struct{ UID string } }](review).Request.UID
		patch := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `[{"op":"add","path":"/metadata/labels%s","value":"x"}]`, path))
		return f(`{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","response":{"uid":%q,"allowed":true,"patchType":"JSONPatch","patch":%q}}`, uid, patch)
	})
	post(admit+"mutatingwebhookconfigurations", f(`{"metadata":{"name":"m"},"webhooks":[%s]}`, repeat(3, func(i int) string {
		return f(`{"name":"h%d.example.com","sideEffects":"None","admissionReviewVersions":["v1"],"objectSelector":{"matchLabels":{"set":"hooked"}},"rules":%s,"clientConfig":{"url":"%s/h%[1]d","caBundle":%[4]q}}`, i, rule, hook, bundle)
	})))
	time.Sleep(5 * time.Second)
	measure("Pod: create under 20 CEL policies", 300, pod("checked"))
	measure("Pod: create under 3 webhooks", 300, pod("hooked"))
	if !bytes.Contains(call("GET", core+"pods/hooked-0", plain, ""), []byte(`"h2":"x"`)) {
		log.Fatal("the webhooks were not called")
	}
}

// webhook serves until the program ends, and returns its URL and its caBundle.
func webhook(respond func(path string, review []byte) string) (string, string) {
	hook := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", plain)
		fmt.Fprint(w, respond(r.URL.Path, must(io.ReadAll(r.Body))))
	}))
	return hook.URL, base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hook.Certificate().Raw}))
}

func pagesAndWatches() {
	next := regexp.MustCompile(`"continue":"([^"]+)"`)
	measure("Pods: list in pages of 500", 12, func(int) {
		for token := ""; ; {
			found := next.FindSubmatch(call("GET", core+"pods?limit=500&continue="+url.QueryEscape(token), plain, ""))
			if found == nil {
				return
			}
			token = string(found[1])
		}
	})
	measure("Pods: watch with initial events", 12, func(int) {
		body := open(client, "GET", core+"pods?watch=true&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan", plain, "").Body
		defer body.Close()
		for events := bufio.NewReader(body); !bytes.Contains(must(events.ReadBytes('\n')), []byte("k8s.io/initial-events-end")); {
		}
	})
}

// smallCRD has the versions v1, which is stored, and v2.
func smallCRD(group, kind, conversion string) string {
	fields := repeat(20, func(i int) string {
		return f(`"field%d":{"type":"string","description":"A setting of the %s."}`, i, kind)
	})
	return f(`{"metadata":{"name":"%ss.%s"},"spec":{"group":%[2]q,"scope":"Namespaced","names":{"plural":"%[1]ss","kind":%[3]q},"conversion":%s,"versions":[%s]}}`,
		strings.ToLower(kind), group, kind, conversion, repeat(2, func(v int) string {
			return f(`{"name":"v%d","served":true,"storage":%t,"schema":{"openAPIV3Schema":{"type":"object","properties":{"spec":{"type":"object","properties":{%s}}}}}}`, v+1, v == 0, fields)
		}))
}

func conversion() {
	hook, bundle := webhook(func(_ string, review []byte) string {
		request := decode[struct {
			Request struct {
				UID, DesiredAPIVersion string
				Objects                []map[string]any
			}
		}](review).Request
		for _, object := range request.Objects {
			object["apiVersion"] = request.DesiredAPIVersion
		}
		return f(`{"apiVersion":"apiextensions.k8s.io/v1","kind":"ConversionReview","response":{"uid":%q,"result":{"status":"Success"},"convertedObjects":%s}}`, request.UID, must(json.Marshal(request.Objects)))
	})
	post(crds, smallCRD("converted.example.com", "Gadget", f(`{"strategy":"Webhook","webhook":{"conversionReviewVersions":["v1"],"clientConfig":{"url":%q,"caBundle":%q}}}`, hook, bundle)))
	time.Sleep(8 * time.Second)
	const gadgets = "/apis/converted.example.com/v2/namespaces/default/gadgets"
	measure("Conversion webhook: create", 300, func(i int) {
		post(gadgets, f(`{"apiVersion":"converted.example.com/v2","kind":"Gadget","metadata":{"name":"g%d"},"spec":{%s}}`, i, repeat(20, func(n int) string { return f(`"field%d":"v-%d"`, n, n*i) })))
	})
	measure("Conversion webhook: list", 30, get(gadgets, plain))
}

func namespaces() {
	const count = 12
	for i := range 20 * (scaled(count) + 1) {
		post(f("/api/v1/namespaces/n%d/configmaps", i/20), f(`{"metadata":{"name":"c%d"}}`, i))
	}
	measure("Namespace of 20 objects: delete", count, func(i int) {
		body := open(client, "GET", f("/api/v1/namespaces?watch=true&fieldSelector=metadata.name%%3Dn%d", i), plain, "").Body
		defer body.Close()
		call("DELETE", f("/api/v1/namespaces/n%d", i), plain, "")
		for events := bufio.NewReader(body); decode[struct{ Type string }](must(events.ReadBytes('\n'))).Type != "DELETED"; {
		}
	})
}

func manyCRDs() {
	measure("500 CRDs: create one", 500, func(i int) {
		post(crds, smallCRD(f("p%d.example.com", i/10), f("Kind%d", i), `{"strategy":"None"}`))
	})
	time.Sleep(35 * time.Second)
	settle()
	measureIdle("500 CRDs: one idle second")
	measure("500 CRDs: discovery", 300, get("/apis", groups))
}
