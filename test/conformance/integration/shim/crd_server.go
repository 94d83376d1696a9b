package main

import (
	"net/http"
	"os"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	crdserver "k8s.io/apiextensions-apiserver/pkg/apiserver"
	crdoptions "k8s.io/apiextensions-apiserver/pkg/cmd/server/options"
	crdtesting "k8s.io/apiextensions-apiserver/pkg/cmd/server/testing"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	genericserver "k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/util/compatibility"
	"k8s.io/client-go/kubernetes"
	servertesting "k8s.io/kubernetes/cmd/kube-apiserver/app/testing"
	"k8s.io/kubernetes/shim/hook"
	"k8s.io/kubernetes/test/integration/framework"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// namespaceCreator creates each namespace on its first use, because apiextensions-apiserver alone has none.
type namespaceCreator struct {
	next    http.RoundTripper
	client  kubernetes.Interface
	created sync.Map
}

func (n *namespaceCreator) RoundTrip(request *http.Request) (*http.Response, error) {
	if path := strings.Split(request.URL.Path, "/"); len(path) > 5 && path[4] == "namespaces" {
		once, _ := n.created.LoadOrStore(path[5], &sync.Once{})
		once.(*sync.Once).Do(func() {
			// If this fails for another reason than that it exists, so does the request.
			namespace := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: path[5]}}
			_, _ = n.client.CoreV1().Namespaces().Create(request.Context(), namespace, metav1.CreateOptions{})
		})
	}
	return n.next.RoundTrip(request)
}

func init() {
	hook.CRDServer = func(t hook.T, flags []string) (any, error) {
		started, err := servertesting.StartTestServer(t.(ktesting.TB), nil, flags, framework.SharedEtcd())
		if err != nil {
			return crdtesting.TestServer{}, err
		}
		config, client := started.ClientConfig, newest().client
		config.ContentType, config.QPS = "", -1
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return &namespaceCreator{next: next, client: client} })
		options := crdoptions.NewCustomResourceDefinitionsServerOptions(os.Stdout, os.Stderr)
		storage, used := &options.RecommendedOptions.Etcd.StorageConfig, started.ServerOpts.Etcd.StorageConfig
		storage.Prefix, storage.Transport = used.Prefix, used.Transport
		getter := crdoptions.NewCRDRESTOptionsGetter(*options.RecommendedOptions.Etcd, nil, nil)
		generic := genericserver.NewRecommendedConfig(crdserver.Codecs)
		generic.RESTOptionsGetter, generic.ExternalAddress = getter, "localhost:443"
		generic.EffectiveVersion = compatibility.DefaultBuildEffectiveVersion()
		return crdtesting.TestServer{
			ClientConfig: config, ServerOpts: options, TearDownFn: crdtesting.TearDownFunc(started.TearDownFn),
			CompletedConfig: (&crdserver.Config{GenericConfig: generic}).Complete(),
		}, nil
	}
}
