// Package fixtures stands in for the package of this name in upstream's apiextensions-apiserver, by which its tests start that server: here they get a
// cluster of ours, each a new one. test/conformance/suites.py lays it over.
package fixtures

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apiextensions-apiserver/pkg/apiserver"
	"k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	serveroptions "k8s.io/apiextensions-apiserver/pkg/cmd/server/options"
	servertesting "k8s.io/apiextensions-apiserver/pkg/cmd/server/testing"
	"k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// Flags that change nothing of what a server answers.
var harmless = []string{"--watch-cache", "--etcd-prefix"}

type cluster struct {
	dir    string
	config *rest.Config
}

func skip(t servertesting.Logger, why string) {
	if test, ok := t.(*testing.T); ok {
		test.Skip(why)
	}
	t.Fatalf("%s", why)
}

func coxctl(args ...string) ([]byte, error) {
	return exec.Command(os.Getenv("COXCTL"), append([]string{"cluster"}, args...)...).Output()
}

func start(t servertesting.Logger, flags []string) (*cluster, error) {
	for i := 0; i < len(flags); i++ {
		name, _, joined := strings.Cut(flags[i], "=")
		known := false
		for _, h := range harmless {
			known = known || h == name
		}
		if !known {
			skip(t, "it is about a flag of upstream's program: "+flags[i])
		}
		if !joined {
			i++
		}
	}
	root, err := os.MkdirTemp("", "coxswain-suite-")
	if err != nil {
		return nil, err
	}
	c := &cluster{dir: filepath.Join(root, "c")}
	if _, err = coxctl("up", "--dir", c.dir, "--members", "1"); err != nil {
		c.stop()
		return nil, err
	}
	if c.config, err = clientcmd.BuildConfigFromFlags("", filepath.Join(c.dir, "admin.kubeconfig")); err != nil {
		c.stop()
		return nil, err
	}
	c.config.QPS = -1 // no limiter: at a deadline it answers with an error of its own
	return c, c.makeNamespaces()
}

// Upstream's server of custom resources knows no namespaces, and its tests make none: here each comes with the first request for something in it.
type withNamespaces struct {
	next  http.RoundTripper
	api   dynamic.NamespaceableResourceInterface
	known sync.Map
}

func (w *withNamespaces) RoundTrip(request *http.Request) (*http.Response, error) {
	if words := strings.Split(request.URL.Path, "/"); len(words) > 5 && words[4] == "namespaces" {
		if _, known := w.known.LoadOrStore(words[5], true); !known {
			ns := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": words[5]}}}
			if _, err := w.api.Create(context.Background(), ns, metav1.CreateOptions{}); err != nil && !errors.IsAlreadyExists(err) {
				return nil, err
			}
		}
	}
	return w.next.RoundTrip(request)
}

func (c *cluster) makeNamespaces() error {
	client, err := dynamic.NewForConfig(rest.CopyConfig(c.config))
	if err != nil {
		return err
	}
	namespaces := client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "namespaces"})
	c.config.Wrap(func(next http.RoundTripper) http.RoundTripper { return &withNamespaces{next: next, api: namespaces} })
	return nil
}

func (c *cluster) stop() {
	coxctl("down", "--dir", c.dir)
	os.RemoveAll(filepath.Dir(c.dir))
}

func (c *cluster) clients() (clientset.Interface, dynamic.Interface, error) {
	typed, err := clientset.NewForConfig(c.config)
	if err != nil {
		return nil, nil, err
	}
	untyped, err := dynamic.NewForConfig(c.config)
	return typed, untyped, err
}

// Where the store is, as upstream's flags would say it.
func (c *cluster) options() (*serveroptions.CustomResourceDefinitionsServerOptions, error) {
	text, err := coxctl("status", "--dir", c.dir, "-o", "json")
	if err != nil {
		return nil, err
	}
	var status struct {
		CA, Cert, Key string
		Members       []struct{ Client string }
	}
	if err = json.Unmarshal(text, &status); err != nil {
		return nil, err
	}
	out := serveroptions.NewCustomResourceDefinitionsServerOptions(os.Stdout, os.Stderr)
	storage := &out.RecommendedOptions.Etcd.StorageConfig
	storage.Prefix = "registry"
	storage.Transport.ServerList = []string{status.Members[0].Client}
	storage.Transport.CertFile, storage.Transport.KeyFile, storage.Transport.TrustedCAFile = status.Cert, status.Key, status.CA
	return out, nil
}

func (c *cluster) store() (*clientv3.Client, error) {
	options, err := c.options()
	if err != nil {
		return nil, err
	}
	at := options.RecommendedOptions.Etcd.StorageConfig.Transport
	tls, err := transport.TLSInfo{CertFile: at.CertFile, KeyFile: at.KeyFile, TrustedCAFile: at.TrustedCAFile}.ClientConfig()
	if err != nil {
		return nil, err
	}
	return clientv3.New(clientv3.Config{Endpoints: at.ServerList, DialTimeout: 20 * time.Second, TLS: tls})
}

func StartDefaultServer(t servertesting.Logger, flags ...string) (func(), *rest.Config, *serveroptions.CustomResourceDefinitionsServerOptions, error) {
	c, err := start(t, flags)
	if err != nil {
		return nil, nil, nil, err
	}
	options, err := c.options()
	return c.stop, c.config, options, err
}

func StartDefaultServerWithConfigAccess(t servertesting.Logger, _ ...string) (func(), *rest.Config, apiserver.CompletedConfig, error) {
	skip(t, "it looks into upstream's program")
	return nil, nil, apiserver.CompletedConfig{}, nil
}

func StartDefaultServerWithClients(t servertesting.Logger, flags ...string) (func(), clientset.Interface, dynamic.Interface, error) {
	c, err := start(t, flags)
	if err != nil {
		return nil, nil, nil, err
	}
	typed, untyped, err := c.clients()
	return c.stop, typed, untyped, err
}

func StartDefaultServerWithClientsAndEtcd(t servertesting.Logger, flags ...string) (func(), clientset.Interface, dynamic.Interface, *clientv3.Client, string, error) {
	c, err := start(t, flags)
	if err != nil {
		return nil, nil, nil, nil, "", err
	}
	typed, untyped, err := c.clients()
	if err != nil {
		return nil, nil, nil, nil, "", err
	}
	store, err := c.store()
	return c.stop, typed, untyped, store, "registry", err
}

func IntegrationEtcdServers() []string { return nil }
