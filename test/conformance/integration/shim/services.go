// Stand-ins for what tests plug into upstream's processes, and Coxswain reaches through a Service.

package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apiserver/pkg/util/webhook"
	core "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/informers"
	aggregatorv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
	aggregator "k8s.io/kube-aggregator/pkg/client/clientset_generated/clientset"
	"k8s.io/kubernetes/shim/hook"
	externalv1beta1 "k8s.io/metrics/pkg/apis/external_metrics/v1beta1"
	externalclient "k8s.io/metrics/pkg/client/external_metrics"
)

var asShim = metav1.ApplyOptions{FieldManager: "shim", Force: true}

// expose makes a Service an ExternalName for an address whose connections are relayed to target.
func (s *server) expose(namespace, name string, port int32, target func() string) error {
	// If the port is taken, that is by an earlier call.
	if listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
		s.t.Cleanup(func() { listener.Close() })
		go relay(listener, target)
	}
	if _, err := s.client.CoreV1().Namespaces().Apply(s.ctx, core.Namespace(namespace), asShim); err != nil {
		return err
	}
	service := core.Service(name, namespace).WithSpec(core.ServiceSpec().WithType("ExternalName").WithExternalName("localhost"))
	_, err := s.client.CoreV1().Services(namespace).Apply(s.ctx, service, asShim)
	return err
}

func relay(listener net.Listener, target func() string) {
	for from, err := listener.Accept(); err == nil; from, err = listener.Accept() {
		if to, err := net.Dial("tcp", target()); err != nil {
			from.Close()
		} else {
			go func() { io.Copy(from, to); from.Close() }()
			go func() { io.Copy(to, from); to.Close() }()
		}
	}
}

// standInForResolver points the Services of webhooks and APIServices to the address that the test's resolver returns.
func (s *server) standInForResolver() {
	resolver, ok := hook.ServiceResolver.(webhook.ServiceResolver)
	if !ok {
		return
	}
	expose := func(namespace, name string, port int32) error {
		return s.expose(namespace, name, port, func() string { return must(resolver.ResolveEndpoint(namespace, name, port)).Host })
	}
	factory := informers.NewSharedInformerFactory(s.client, 0)
	onChange(factory.Admissionregistration().V1().MutatingWebhookConfigurations().Informer(),
		func(configuration *admissionv1.MutatingWebhookConfiguration) error {
			if to := configuration.Webhooks[0].ClientConfig.Service; to != nil {
				return expose(to.Namespace, to.Name, *to.Port)
			}
			return nil
		})
	onChange(factory.Core().V1().Services().Informer(), func(service *v1.Service) error {
		if name := service.Spec.ExternalName; name != "" && name != "localhost" {
			return expose(service.Namespace, service.Name, 443)
		}
		return nil
	})
	factory.Start(s.ctx.Done())
}

// serveExternalMetrics registers an aggregated API server that responds from a test's fake client.
func serveExternalMetrics(client any) {
	s, version := newest(), externalv1beta1.SchemeGroupVersion
	backend := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := strings.Split(r.URL.Path, "/"); len(path) == 7 {
			list := must(client.(externalclient.ExternalMetricsClient).NamespacedMetrics(path[5]).List(path[6], labels.Everything()))
			list.SetGroupVersionKind(version.WithKind("ExternalMetricValueList"))
			respond(w, list)
		} else {
			respond(w, metav1.APIResourceList{GroupVersion: version.String(), APIResources: []metav1.APIResource{}})
		}
	}))
	check(s.expose("default", "metrics", 443, backend.Listener.Addr().String))
	must(aggregator.NewForConfigOrDie(s.admin).ApiregistrationV1().APIServices().Create(s.ctx, &aggregatorv1.APIService{
		ObjectMeta: metav1.ObjectMeta{Name: version.Version + "." + version.Group},
		Spec: aggregatorv1.APIServiceSpec{
			Group: version.Group, Version: version.Version, GroupPriorityMinimum: 1, VersionPriority: 1,
			Service: &aggregatorv1.ServiceReference{Namespace: "default", Name: "metrics"}, InsecureSkipTLSVerify: true,
		},
	}, metav1.CreateOptions{}))
}

func init() { hook.ExternalMetrics = serveExternalMetrics }
