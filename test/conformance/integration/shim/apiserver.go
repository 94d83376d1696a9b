package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apiserver/pkg/admission"
	clientfeatures "k8s.io/client-go/features"
	clientfeaturestesting "k8s.io/client-go/features/testing"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
	"k8s.io/kubernetes/pkg/auth/authorizer/abac"
	"k8s.io/kubernetes/pkg/controlplane"
	"k8s.io/kubernetes/shim/hook"
)

const adminToken = "shim-admin-token"

// A server is one API server of a test, with the components that use it.
type server struct {
	t           hook.T
	ctx         context.Context
	flags       flagValues
	admin       *rest.Config
	client      kubernetes.Interface
	controllers controllerSet
	validator   admission.ValidationInterface // a test's own admission plugin for pods, if any
}

var (
	serversMutex sync.Mutex
	servers      []*server
)

// newest returns the newest server that is running, or else the first one.
func newest() *server {
	serversMutex.Lock()
	defer serversMutex.Unlock()
	for _, s := range slices.Backward(servers) {
		if s.ctx.Err() == nil {
			return s
		}
	}
	return servers[0]
}

func init() { hook.APIServer = startAPIServer }

func startAPIServer(ctx context.Context, t hook.T, anyOptions, modifyConfig any) (*rest.Config, func(), error) {
	o := anyOptions.(*options.ServerRunOptions)
	release, gates := chooseRelease(o)
	if slices.ContainsFunc(gates, isFixed) {
		t.Skipf("shim: needs the feature gates %v", gates)
	}
	if tb, ok := t.(testing.TB); ok && clientfeatures.FeatureGates().Enabled(clientfeatures.ClientsPreferCBOR) {
		clientfeaturestesting.SetFeatureDuringTest(tb, clientfeatures.ClientsPreferCBOR, false) // a side effect of AllAlpha
	}
	address := o.SecureServing.Listener.Addr().(*net.TCPAddr)
	ctx, cancel := context.WithCancel(ctx)
	s := &server{t: t, ctx: ctx, flags: serverFlags(o)}
	s.admin = &rest.Config{Host: "https://" + address.String(), BearerToken: adminToken, QPS: -1, DisableCompression: true}
	s.admin.CAData = must(os.ReadFile(o.SecureServing.ServerCert.CertKey.CertFile))
	if must(cert.ParseCertsPEM(s.admin.CAData))[0].VerifyHostname(address.IP.String()) != nil {
		s.admin.ServerName = "kubernetes"
	}
	s.client = kubernetes.NewForConfigOrDie(s.admin)
	s.flags.set("bind-address", address.IP)
	s.flags.set("secure-port", address.Port)
	s.flags.set("api-workers", 3)
	s.flags["feature-gates"] = gates
	s.flags.set("emulated-version", fmt.Sprintf("1.%d", release.Minor()))
	s.flags.set("shutdown-delay-duration", o.GenericServerRunOptions.ShutdownDelayDuration)
	s.copyCredentials()

	// As upstream's loopback client.
	config := rest.CopyConfig(s.admin)
	config.ContentType = "application/vnd.kubernetes.protobuf"
	if modify, _ := modifyConfig.(func(*controlplane.Config)); modify != nil {
		s.applyGoConfig(o, modify, config)
	}
	if file := o.Authorization.PolicyFile; file != "" {
		delete(s.flags, "authorization-policy-file")
		delete(s.flags, "authorization-mode")
		s.authorizeWith(must(abac.NewFromFile(file)))
	}
	check(o.SecureServing.Listener.Close())
	p := start("kube-apiserver", s.flags.arguments()...)
	stop := func() {
		cancel()
		s.controllers.sync(s)
		p.stop()
	}
	context.AfterFunc(ctx, stop)
	if err := s.waitUntilReady(p); err != nil {
		stop()
		return nil, nil, err
	}
	s.standInForResolver()
	s.standInForValidator()
	serversMutex.Lock()
	defer serversMutex.Unlock()
	servers = append(servers, s)
	return config, stop, nil
}

// copyCredentials adds the administrator's token, and copies the keys that upstream deletes once its server has started.
func (s *server) copyCredentials() {
	tokens := []byte(adminToken + ",system:apiserver,shim,system:masters\n")
	for _, file := range s.flags["token-auth-file"] {
		tokens = append(tokens, must(os.ReadFile(file))...)
	}
	s.flags.set("token-auth-file", tempFile(tokens))
	for _, name := range []string{"service-account-key-file", "service-account-signing-key-file"} {
		s.flags[name] = slices.Clone(s.flags[name])
		for i, file := range s.flags[name] {
			s.flags[name][i] = tempFile(must(os.ReadFile(file)))
		}
	}
}

func (s *server) waitUntilReady(p *process) error {
	return wait.PollUntilContextTimeout(s.ctx, 50*time.Millisecond, time.Minute, false, func(ctx context.Context) (bool, error) {
		select {
		case <-p.exited:
			return false, fmt.Errorf("kube-apiserver exited: %s", &p.output)
		default:
		}
		if s.client.Discovery().RESTClient().Get().AbsPath("/readyz").Do(ctx).Error() != nil {
			return false, nil
		}
		_, err := s.client.CoreV1().Namespaces().Get(ctx, "default", metav1.GetOptions{})
		return err == nil, nil
	})
}
