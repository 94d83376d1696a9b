package main

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	schedulerv1 "k8s.io/kube-scheduler/config/v1"
	"k8s.io/kubernetes/pkg/scheduler/apis/config/scheme"
	"k8s.io/kubernetes/shim/hook"
)

// A controllerSet runs the controllers of one server in one process, because they share a Lease. It restarts that
// process when the set changes.
type controllerSet struct {
	mutex   sync.Mutex
	flags   flagValues
	wanted  map[string]context.Context
	running []string
	process *process
	carried map[string]float64 // added to the Job counters of the running process
	atReset map[string]float64
}

func (c *controllerSet) change(f func()) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.flags == nil {
		c.flags, c.wanted = flagValues{}, map[string]context.Context{}
	}
	f()
}

func (c *controllerSet) sync(s *server) {
	c.change(func() {
		maps.DeleteFunc(c.wanted, func(_ string, ctx context.Context) bool { return ctx.Err() != nil || s.ctx.Err() != nil })
		names := slices.Sorted(maps.Keys(c.wanted))
		if slices.Equal(names, c.running) {
			return
		}
		c.carried = c.jobCounters()
		c.process.stop()
		if c.running = names; len(names) == 0 {
			return
		}
		c.flags["controllers"] = names
		if c.wanted["serviceaccount-token"] != nil {
			c.flags["service-account-private-key-file"] = s.flags["service-account-signing-key-file"]
		}
		if c.wanted["job"] != nil {
			c.flags.set("secure-port", controllersPort)
			c.flags.set("authorization-always-allow-paths", "/metrics")
		}
		c.process = s.startComponent("kube-controller-manager", c.flags.arguments()...)
	})
}

func (s *server) startComponent(program string, flags ...string) *process {
	common := flagValues{"secure-port": {"0"}, "kubeconfig": {kubeconfigFile(s.admin)}, "emulated-version": s.flags["emulated-version"]}
	common["feature-gates"] = s.flags["feature-gates"]
	return start(program, append(common.arguments(), flags...)...)
}

func init() {
	hook.ControllerFlag = func(name string, value any) {
		if duration, ok := value.(time.Duration); ok && name == "node-monitor-grace-period" {
			value = max(duration, time.Second)
		}
		set := &newest().controllers
		set.change(func() { set.flags.set(name, value) })
	}
	hook.Controller = func(ctx context.Context, name string) {
		s := newest()
		s.controllers.change(func() { s.controllers.wanted[name] = ctx })
		time.Sleep(10 * time.Millisecond) // for the controllers that start together with this one
		s.controllers.sync(s)
		<-ctx.Done()
		s.controllers.sync(s)
	}
	hook.ControllerManager = func(ctx context.Context, flags []string) {
		defer newest().startComponent("kube-controller-manager", flags...).stop()
		<-ctx.Done()
	}

	var configFiles sync.Map // by scheduler
	hook.NewScheduler = func(scheduler, config any, hasGoPlugins bool) {
		if hasGoPlugins {
			newest().t.Skipf("shim: needs a scheduler plugin in Go")
		}
		var versioned schedulerv1.KubeSchedulerConfiguration
		check(scheme.Scheme.Convert(config, &versioned, nil))
		versioned.SetGroupVersionKind(schedulerv1.SchemeGroupVersion.WithKind("KubeSchedulerConfiguration"))
		var defaults schedulerv1.KubeSchedulerConfiguration
		scheme.Scheme.Default(&defaults)
		versioned.LeaderElection = defaults.LeaderElection
		versioned.LeaderElection.LeaderElect = new(bool)
		for _, profile := range versioned.Profiles {
			// The profile already lists the default plugins.
			profile.Plugins.MultiPoint.Disabled = []schedulerv1.Plugin{{Name: "*"}}
		}
		configFiles.Store(scheduler, tempFile(must(json.Marshal(versioned))))
	}
	hook.Scheduler = func(ctx context.Context, scheduler any) {
		file, _ := configFiles.Load(scheduler)
		defer newest().startComponent("kube-scheduler", "--config="+file.(string)).stop()
		<-ctx.Done()
	}
}
