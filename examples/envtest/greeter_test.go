// A controller-runtime operator and its test. See docs/envtest.md.
package greeter

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// Greeter writes a greeting into every ConfigMap that has a name in it.
type Greeter struct{ client.Client }

func (g Greeter) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	var config corev1.ConfigMap
	if err := g.Get(ctx, request.NamespacedName, &config); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if config.Data["name"] == "" || config.Data["greeting"] != "" {
		return reconcile.Result{}, nil
	}
	config.Data["greeting"] = "Hello " + config.Data["name"]
	return reconcile.Result{}, g.Update(ctx, &config)
}

func TestGreeter(t *testing.T) {
	environment := &envtest.Environment{}
	config, err := environment.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = environment.Stop() })

	manager, err := ctrl.NewManager(config, ctrl.Options{Metrics: server.Options{BindAddress: "0"}})
	if err != nil {
		t.Fatal(err)
	}
	api := manager.GetClient()
	if err := ctrl.NewControllerManagedBy(manager).For(&corev1.ConfigMap{}).Complete(Greeter{api}); err != nil {
		t.Fatal(err)
	}
	go func() { _ = manager.Start(t.Context()) }()

	object := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "me"},
		Data:       map[string]string{"name": "Ada"},
	}
	if err := api.Create(t.Context(), object); err != nil {
		t.Fatal(err)
	}
	until := time.Now().Add(10 * time.Second)
	for ; object.Data["greeting"] != "Hello Ada"; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(until) {
			t.Fatalf("no greeting in %v", object.Data)
		}
		if err := api.Get(t.Context(), client.ObjectKeyFromObject(object), object); client.IgnoreNotFound(err) != nil {
			t.Fatal(err)
		}
	}
}
