// kubelets connects nodes to a control plane on loopback through client-go's own transport and reflectors, so they
// dial, back off and resume as real ones do. It reads the URL of each node's API server from standard input, one in
// each line, and prints its totals as a line of JSON twice a second until it is ended.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strings"
	"time"

	"github.com/go-logr/logr"
	coordination "k8s.io/api/coordination/v1"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

var (
	serverCA = flag.String("server-ca", "", "the CA of the API servers")
	clientCA = flag.String("client-ca", "", "the CA that signs clients, without .crt and .key")
	maps     = flag.Int("maps", 15, "ConfigMaps that each node watches, besides its Node, its Pods and the Services")
	ctx      = context.Background()
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func create(c *rest.RESTClient, namespace, resource string, object runtime.Object) {
	var err error
	for range 60 {
		err = c.Post().NamespaceIfScoped(namespace, namespace != "").Resource(resource).Body(object).Do(ctx).Into(object)
		if err == nil {
			return
		}
		time.Sleep(time.Second)
	}
	log.Fatalf("cannot create one of the %s: %v", resource, err)
}

// renew follows the kubelet: every 10 s, up to five attempts of 10 s each, and a read after a conflict.
func renew(c *rest.RESTClient, lease *coordination.Lease) {
	at := func(r *rest.Request) *rest.Request {
		return r.Namespace(lease.Namespace).Resource("leases").Name(lease.Name).Timeout(10 * time.Second)
	}
	var due time.Time
	for time.Sleep(time.Duration(rand.Intn(10000)) * time.Millisecond); ; time.Sleep(10 * time.Second) {
		if due.IsZero() {
			due = time.Now()
		}
		for range 5 {
			lease.Spec.RenewTime = &meta.MicroTime{Time: time.Now()}
			err := at(c.Put()).Body(lease).Do(ctx).Into(lease)
			if err == nil {
				count(func() { totals.LongestRenewalMs = max(totals.LongestRenewalMs, time.Since(due).Milliseconds()) })
				due = time.Time{}
				break
			}
			if apierrors.IsConflict(err) {
				at(c.Get()).Do(ctx).Into(lease)
			}
		}
	}
}

func join(ca tls.Certificate, admin *rest.RESTClient, url string, index int) {
	name := fmt.Sprintf("node-%05d", index)
	v1, leases := connect(ca, url, "system:node:"+name, "system:nodes", index)
	ready := core.NodeStatus{Conditions: []core.NodeCondition{{Type: "Ready", Status: "True"}}}
	create(v1, "", "nodes", &core.Node{ObjectMeta: meta.ObjectMeta{Name: name}, Status: ready})
	lease := &coordination.Lease{ObjectMeta: meta.ObjectMeta{Name: name}, Spec: coordination.LeaseSpec{HolderIdentity: &name}}
	create(leases, "kube-node-lease", "leases", lease)
	go renew(leases, lease)

	// A node may read only the ConfigMaps of its pods.
	container := core.Container{Name: "main", Image: "example"}
	for i := range *maps {
		source := &core.ConfigMapEnvSource{LocalObjectReference: core.LocalObjectReference{Name: fmt.Sprint("map-", i)}}
		container.EnvFrom = append(container.EnvFrom, core.EnvFromSource{ConfigMapRef: source})
	}
	spec := core.PodSpec{NodeName: name, Containers: []core.Container{container}}
	create(admin, "default", "pods", &core.Pod{ObjectMeta: meta.ObjectMeta{Name: name}, Spec: spec})

	watch := func(resource, namespace, selector string, kind runtime.Object) {
		source := cache.NewListWatchFromClient(v1, resource, namespace, fields.ParseSelectorOrDie(selector))
		go cache.NewReflector(source, kind, cache.NewStore(cache.MetaNamespaceKeyFunc), 0).RunWithContext(ctx)
	}
	watch("pods", "", "spec.nodeName="+name, &core.Pod{})
	watch("nodes", "", "metadata.name="+name, &core.Node{})
	watch("services", "", "spec.clusterIP!=None", &core.Service{})
	for i := range *maps {
		watch("configmaps", "default", fmt.Sprint("metadata.name=map-", i), &core.ConfigMap{})
	}
}

func main() {
	flag.Parse()
	klog.SetLogger(logr.Discard())
	var urls []string
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); urls = append(urls, lines.Text()) {
		if !strings.HasPrefix(lines.Text(), "https://127.") {
			log.Fatalf("%q is not on loopback", lines.Text())
		}
	}
	totals.MissingWatches = len(urls) * (3 + *maps)
	ca := must(tls.LoadX509KeyPair(*clientCA+".crt", *clientCA+".key"))
	admin, _ := connect(ca, urls[0], "admin", "system:masters", 0)
	for i := range *maps {
		create(admin, "default", "configmaps", &core.ConfigMap{ObjectMeta: meta.ObjectMeta{Name: fmt.Sprint("map-", i)}})
	}
	go func() {
		for i, url := range urls {
			join(ca, admin, url, 1+i)
		}
	}()
	for range time.Tick(500 * time.Millisecond) {
		count(func() {
			json.NewEncoder(os.Stdout).Encode(totals)
			totals.LongestRenewalMs = 0
		})
	}
}
