// Package servers has the names with which upstream's dual-stack tests start a control plane, and starts Coxswain.
package servers

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

const MultiCIDRServiceAllocator, DisableAllocatorDualWrite = "MultiCIDRServiceAllocator", "DisableAllocatorDualWrite"

type Server struct {
	ClientConfig *rest.Config
	TearDownFn   func()
}

type ServerRunOptions struct {
	ServiceClusterIPRanges string
	Admission              struct {
		GenericAdmission struct{ DisablePlugins []string }
	}
}

type TestServerSetup struct{ ModifyServerRunOptions func(*ServerRunOptions) }

// BuiltIn does nothing, because the server runs its own controllers.
type BuiltIn struct{}

func (BuiltIn) Run(...any)                 {}
func NewController(...any) BuiltIn         { return BuiltIn{} }
func NewEndpointController(...any) BuiltIn { return BuiltIn{} }
func NewDefaultTestServerOptions() any     { return nil }
func Init(t *testing.T) context.Context    { return t.Context() }

// SharedEtcd returns the path of a data directory, which the first server fills in.
func SharedEtcd() *string { return new(string) }

func must(t *testing.T, err error) {
	if err != nil {
		t.Fatal(err)
	}
}

func StartTestServerOrDie(t *testing.T, _ any, flags []string, data *string) Server {
	if slices.Contains(flags, "--emulated-version=1.33") {
		t.Skip("it tests the allocators of Kubernetes 1.33")
	}
	if *data == "" {
		*data = t.TempDir()
	}
	own := []string{"server", "--insecure", "--unsafe-no-fsync", "--log-level=error", "--data-dir=" + *data}
	process := exec.Command(os.Getenv("COXSWAIN"), append(own, flags...)...)
	process.Stderr = os.Stderr
	must(t, process.Start())
	server := Server{&rest.Config{Host: "http://127.0.0.1:6443", QPS: -1}, func() {
		process.Process.Signal(os.Interrupt)
		process.Wait()
	}}
	t.Cleanup(server.TearDownFn)
	client := kubernetes.NewForConfigOrDie(server.ClientConfig).RESTClient()
	must(t, wait.Poll(100*time.Millisecond, time.Minute, func() (bool, error) {
		return client.Get().AbsPath("/readyz").Do(t.Context()).Error() == nil, nil
	}))
	return server
}

func StartTestServer(_ context.Context, t *testing.T, setup TestServerSetup) (kubernetes.Interface, any, func()) {
	var options ServerRunOptions
	setup.ModifyServerRunOptions(&options)
	server := StartTestServerOrDie(t, nil, []string{
		"--service-cluster-ip-range=" + options.ServiceClusterIPRanges,
		"--disable-admission-plugins=" + strings.Join(options.Admission.GenericAdmission.DisablePlugins, ","),
	}, SharedEtcd())
	return kubernetes.NewForConfigOrDie(server.ClientConfig), nil, server.TearDownFn
}

func CreateNamespaceOrDie(client kubernetes.Interface, name string, t *testing.T) *v1.Namespace {
	wanted := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
	created, err := client.CoreV1().Namespaces().Create(t.Context(), wanted, metav1.CreateOptions{})
	must(t, err)
	return created
}

func DeleteNamespaceOrDie(client kubernetes.Interface, namespace *v1.Namespace, t *testing.T) {
	must(t, client.CoreV1().Namespaces().Delete(t.Context(), namespace.Name, metav1.DeleteOptions{}))
}
