// kube-router's NetworkPolicy controller for nftables, with upstream's flags. Its router and its Service proxy would
// add BGP, IPVS and the SDKs of clouds.
package main

import (
	"context"
	"sync"

	"github.com/cloudnativelabs/kube-router/v2/pkg/controllers/netpol"
	"github.com/cloudnativelabs/kube-router/v2/pkg/healthcheck"
	"github.com/cloudnativelabs/kube-router/v2/pkg/options"
	"github.com/cloudnativelabs/kube-router/v2/pkg/svcip"
	"github.com/spf13/pflag"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
)

type watched struct {
	factory informers.SharedInformerFactory
}

func (w watched) Pods() cache.SharedIndexInformer { return w.factory.Core().V1().Pods().Informer() }

func (w watched) Namespaces() cache.SharedIndexInformer {
	return w.factory.Core().V1().Namespaces().Informer()
}

func (w watched) NetworkPolicies() cache.SharedIndexInformer {
	return w.factory.Networking().V1().NetworkPolicies().Informer()
}

func must[T any](value T, err error) T {
	if err != nil {
		klog.Exit(err)
	}
	return value
}

func main() {
	config := options.NewKubeRouterConfig()
	config.AddFlags(pflag.CommandLine)
	pflag.Parse()
	if config.RunRouter || config.RunServiceProxy || !config.UseNftablesForNetpol {
		klog.Exit("this build needs --run-router=false --run-service-proxy=false --use-nftables-for-netpol")
	}
	rest := must(clientcmd.BuildConfigFromFlags("", config.Kubeconfig))
	rest.ContentType = "application/vnd.kubernetes.protobuf"
	client := must(kubernetes.NewForConfig(rest))

	// The first sync replaces the rules of the previous process, so it must see all objects.
	var never chan struct{}
	caches := watched{informers.NewSharedInformerFactory(client, 0)}
	synced := []cache.InformerSynced{
		caches.Pods().HasSynced, caches.Namespaces().HasSynced, caches.NetworkPolicies().HasSynced,
	}
	caches.factory.Start(never)
	cache.WaitForCacheSync(never, synced...)

	ranges := must(svcip.NewValidator(svcip.Config{ClusterIPCIDRs: config.ClusterIPCIDRs, EnableIPv4: true}))
	tables := must(netpol.NewKnftablesInterfaces(context.Background(), config))
	controller := must(netpol.NewNetworkPolicyController(client, config, caches, &sync.Mutex{}, nil, nil, nil, ranges, tables))
	heartbeats := make(chan *healthcheck.ControllerHeartbeat)
	go func() {
		for range heartbeats {
		}
	}()
	var running sync.WaitGroup
	running.Add(1)
	controller.Run(heartbeats, never, &running)
}
