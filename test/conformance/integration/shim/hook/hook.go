// Package hook is what the patched upstream code calls. The functions are assigned in package main, and take
// upstream's types as `any`, so that a change to the shim does not recompile Kubernetes.
package hook

import (
	"context"
	"crypto/rsa"
	"fmt"

	"k8s.io/client-go/rest"
)

// T is the part of testing.TB that all of upstream's test contexts have.
type T interface {
	Errorf(format string, args ...any)
	Skipf(format string, args ...any)
	Cleanup(func())
}

var (
	// Enabled is false in a control run, which uses upstream's components.
	Enabled bool

	// APIServer starts a server that runs until ctx ends or stop is called.
	APIServer func(ctx context.Context, t T, options, modifyConfig any) (config *rest.Config, stop func(), err error)
	// CRDServer starts a server for the tests of apiextensions-apiserver, and returns its TestServer.
	CRDServer func(t T, flags []string) (any, error)
	// ServiceResolver is the test's webhook.ServiceResolver, if any.
	ServiceResolver any

	// These apply to the newest API server. Those with a context block until it ends.
	ControllerFlag    func(name string, value any)
	Controller        func(ctx context.Context, name string)
	ControllerManager func(ctx context.Context, flags []string)
	VolumePlugins     func(ctx context.Context, manager any)
	ExternalMetrics   func(client any)
	NewScheduler      func(scheduler, config any, hasGoPlugins bool)
	Scheduler         func(ctx context.Context, scheduler any)

	// JobCounter reads a counter of the Job controller, since the last ResetJobCounters.
	JobCounter       func(name string, labelValues []string) (float64, error)
	ResetJobCounters func()

	// These avoid generating RSA keys for each server.
	PrivateKey         func() *rsa.PrivateKey
	ServingCertificate func(directory string)
)

// OmitsCheck reports whether to leave out one of a test's checks. run.py counts the tests in which that happens.
func OmitsCheck() bool {
	if Enabled {
		fmt.Println("shim: omitted a check")
	}
	return Enabled
}
