// A webhook server on knative.dev/pkg, wired as those of Knative and Tekton are. The framework makes
// its certificate, registers its rules, and defaults, validates and converts the kind Kite.
package main

import (
	"context"
	"os"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"knative.dev/pkg/apis"
	"knative.dev/pkg/configmap"
	"knative.dev/pkg/controller"
	"knative.dev/pkg/injection"
	"knative.dev/pkg/injection/sharedmain"
	"knative.dev/pkg/signals"
	"knative.dev/pkg/webhook"
	"knative.dev/pkg/webhook/certificates"
	"knative.dev/pkg/webhook/resourcesemantics"
	"knative.dev/pkg/webhook/resourcesemantics/conversion"
	"knative.dev/pkg/webhook/resourcesemantics/defaulting"
	"knative.dev/pkg/webhook/resourcesemantics/validation"
)

var kind = schema.GroupKind{Group: "example.test", Kind: "Kite"}

// Kite is version v1, whose line is measured in meters.
type Kite struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              struct {
		Meters int `json:"meters,omitempty"`
	} `json:"spec"`
}

// KiteV2 measures it in centimeters.
type KiteV2 struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              struct {
		Centimeters int `json:"centimeters,omitempty"`
	} `json:"spec"`
}

func (k *Kite) DeepCopyObject() runtime.Object {
	return &Kite{k.TypeMeta, *k.ObjectMeta.DeepCopy(), k.Spec}
}

func (k *KiteV2) DeepCopyObject() runtime.Object {
	return &KiteV2{k.TypeMeta, *k.ObjectMeta.DeepCopy(), k.Spec}
}

func (k *Kite) SetDefaults(context.Context) {
	if k.Spec.Meters == 0 {
		k.Spec.Meters = 30
	}
}

func (k *Kite) Validate(context.Context) *apis.FieldError {
	if k.Spec.Meters > 100 {
		return apis.ErrOutOfBoundsValue(k.Spec.Meters, 1, 100, "spec.meters")
	}
	return nil
}

func (k *Kite) ConvertTo(_ context.Context, to apis.Convertible) error {
	other := to.(*KiteV2)
	other.ObjectMeta, other.Spec.Centimeters = k.ObjectMeta, k.Spec.Meters*100
	return nil
}

func (k *Kite) ConvertFrom(_ context.Context, from apis.Convertible) error {
	other := from.(*KiteV2)
	k.ObjectMeta, k.Spec.Meters = other.ObjectMeta, other.Spec.Centimeters/100
	return nil
}

func (k *KiteV2) ConvertTo(ctx context.Context, to apis.Convertible) error {
	return to.ConvertFrom(ctx, k)
}

func (k *KiteV2) ConvertFrom(ctx context.Context, from apis.Convertible) error {
	return from.ConvertTo(ctx, k)
}

func main() {
	port, err := strconv.Atoi(os.Getenv("WEBHOOK_PORT"))
	if err != nil {
		panic(err)
	}
	options := webhook.Options{ServiceName: "webhook", SecretName: "webhook-certs", Port: port}
	ctx := injection.WithNamespaceScope(webhook.WithOptions(signals.NewContext(), options), "kites")
	admitted := map[schema.GroupVersionKind]resourcesemantics.GenericCRD{kind.WithVersion("v1"): &Kite{}}
	converted := map[schema.GroupKind]conversion.GroupKindConversion{kind: {
		DefinitionName: "kites.example.test",
		HubVersion:     "v1",
		Zygotes:        map[string]conversion.ConvertibleObject{"v1": &Kite{}, "v2": &KiteV2{}},
	}}
	same := func(ctx context.Context) context.Context { return ctx }
	sharedmain.MainWithContext(ctx, "webhook", certificates.NewController,
		func(ctx context.Context, _ configmap.Watcher) *controller.Impl {
			return defaulting.NewAdmissionController(ctx, "webhook.example.test", "/defaulting", admitted, same, true)
		},
		func(ctx context.Context, _ configmap.Watcher) *controller.Impl {
			return validation.NewAdmissionController(ctx, "webhook.example.test", "/validation", admitted, same, true)
		},
		func(ctx context.Context, _ configmap.Watcher) *controller.Impl {
			return conversion.NewConversionController(ctx, "/conversion", converted, same)
		})
}
