package main

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/util/feature"
	basecompatibility "k8s.io/component-base/compatibility"
	"k8s.io/component-base/featuregate"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
	"k8s.io/kubernetes/pkg/capabilities"
)

// flagValues has the values of each flag, by its name without dashes.
type flagValues map[string][]string

func (f flagValues) set(name string, value any) { f[name] = []string{fmt.Sprint(value)} }

func (f flagValues) arguments() (out []string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		for _, value := range f[name] {
			out = append(out, "--"+name+"="+value)
		}
	}
	return out
}

// preserve returns functions that restore a tree of option structs.
func preserve(v reflect.Value) (restore []func()) {
	v = reflect.Indirect(v)
	if v.Kind() != reflect.Struct || !v.CanSet() || !strings.HasSuffix(v.Type().PkgPath(), "/options") {
		return nil
	}
	saved := reflect.ValueOf(v.Interface())
	for i := range v.NumField() {
		restore = append(restore, preserve(v.Field(i))...)
	}
	return append(restore, func() { v.Set(saved) })
}

// allFlags returns the command line that produces these options.
func allFlags(o *options.ServerRunOptions) flagValues {
	// Defining a flag resets some fields to their defaults.
	restore := preserve(reflect.ValueOf(o))
	o.GenericServerRunOptions.ComponentGlobalsRegistry = basecompatibility.NewComponentGlobalsRegistry()
	sets := o.Flags().FlagSets
	for _, f := range restore {
		f()
	}
	out := flagValues{}
	for _, set := range sets {
		set.VisitAll(func(flag *pflag.Flag) {
			if list, ok := flag.Value.(pflag.SliceValue); ok {
				out[flag.Name] = list.GetSlice()
			} else {
				out.set(flag.Name, flag.Value)
			}
		})
	}
	return out
}

// serverFlags returns the flags that differ from upstream's defaults, and those for which Coxswain has other defaults.
func serverFlags(o *options.ServerRunOptions) flagValues {
	flags, fresh := allFlags(o), options.NewServerRunOptions()
	unbound := allFlags(fresh)
	fresh.GenericServerRunOptions.ComponentGlobalsRegistry = basecompatibility.NewComponentGlobalsRegistry()
	fresh.Flags()
	defaults := allFlags(fresh)
	maps.DeleteFunc(flags, func(name string, values []string) bool {
		return slices.Equal(values, defaults[name]) || slices.Equal(values, unbound[name])
	})
	// These flags print their values in another form than they parse.
	for i, text := range flags["allow-metric-labels"] {
		flags["allow-metric-labels"][i] = strings.Trim(text, "[]")
	}
	delete(flags, "tls-sni-cert-key")
	for _, one := range o.SecureServing.SNICertKeys {
		flags["tls-sni-cert-key"] = append(flags["tls-sni-cert-key"], one.String())
	}
	if socket := os.Getenv("SHIM_SIGNER"); socket != "" {
		flags.set("service-account-signing-endpoint", socket)
		delete(flags, "service-account-signing-key-file")
		delete(flags, "service-account-key-file")
	}
	capabilities.Setup(o.AllowPrivileged, 0)
	flags.set("allow-privileged", capabilities.Get().AllowPrivileged)
	flags.set("enable-bootstrap-token-auth", o.Authentication.BootstrapToken.Enable)
	if !slices.Contains(flags["enable-admission-plugins"], "NodeRestriction") {
		flags["disable-admission-plugins"] = slices.Concat(flags["disable-admission-plugins"], []string{"NodeRestriction"})
	}
	return flags
}

// oldestRelease is the oldest version that Coxswain emulates.
var oldestRelease = version.MajorMinor(1, 34)

// switchable has the gates of which Coxswain implements both values.
var switchable = strings.Fields(os.Getenv("SHIM_GATES"))

func isFixed(setting string) bool {
	return !slices.Contains(switchable, strings.Split(setting, "=")[0])
}

var originalGates = feature.DefaultMutableFeatureGate.DeepCopy()

// chooseRelease returns the version for Coxswain to emulate, and the feature gates to which the test gives another value
// than that version does. Many tests emulate a version only to unlock a gate, so they also apply to their own release.
// Tests that enable all alpha or beta gates do so to cover more resources, and also apply without them.
func chooseRelease(o *options.ServerRunOptions) (release *version.Version, changed []string) {
	own := o.GenericServerRunOptions.ComponentGlobalsRegistry.FeatureGateFor(basecompatibility.DefaultKubeComponent)
	gates := own.(featuregate.MutableVersionedFeatureGate)
	release = gates.EmulationVersion()
	if release.AtLeast(oldestRelease) && !slices.ContainsFunc(changedGates(gates, release), isFixed) {
		return release, changedGates(gates, release)
	}
	release = originalGates.EmulationVersion()
	if os.Getenv("SHIM_IGNORE_GATES") != "" || gates.Enabled("AllAlpha") || gates.Enabled("AllBeta") {
		return release, slices.DeleteFunc(changedGates(gates, release), isFixed)
	}
	return release, changedGates(gates, release)
}

func changedGates(gates featuregate.MutableVersionedFeatureGate, release *version.Version) (out []string) {
	defaults := originalGates.DeepCopy()
	check(defaults.SetEmulationVersion(release))
	isEmulated := gates.EmulationVersion().Minor() == release.Minor()
	for name := range defaults.GetAllVersioned() {
		if (isEmulated || gates.ExplicitlySet(name)) && gates.Enabled(name) != defaults.Enabled(name) {
			out = append(out, fmt.Sprintf("%s=%t", name, gates.Enabled(name)))
		}
	}
	slices.Sort(out)
	return out
}
