// kube-router's NetworkPolicy controller for nftables, with upstream's flags. Its router and its Service proxy would
// add BGP, IPVS and the SDKs of clouds.
//
// The controller runs unchanged, between two adapters. One gives it pods and policies in the forms that it programs
// as the API defines them (pods.go, policies.go). The other commits its rules, and then opens the worker's gate for
// the pods that they cover (table.go).
package main

import (
	"context"
	"os"
	"sync"

	"github.com/cloudnativelabs/kube-router/v2/pkg/controllers/netpol"
	"github.com/cloudnativelabs/kube-router/v2/pkg/healthcheck"
	"github.com/cloudnativelabs/kube-router/v2/pkg/options"
	"github.com/cloudnativelabs/kube-router/v2/pkg/svcip"
	"github.com/cloudnativelabs/kube-router/v2/pkg/utils"
	"github.com/spf13/pflag"
	core "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
)

// view is what the controller sees of the cluster. Each sync lists the pods and then the policies, on one goroutine.
type view struct {
	pods, namespaces, policies cache.SharedIndexInformer
	node, nodeIP               string
	local                      []*sandbox  // of the current sync
	all                        []*core.Pod // of the current sync
}

func (v *view) Pods() cache.SharedIndexInformer            { return listed{v.pods, v.listPods} }
func (v *view) Namespaces() cache.SharedIndexInformer      { return v.namespaces }
func (v *view) NetworkPolicies() cache.SharedIndexInformer { return listed{v.policies, v.listPolicies} }

// listed is an informer whose cache lists other objects than it holds.
type listed struct {
	cache.SharedIndexInformer
	list func() []any
}

type listedIndexer struct {
	cache.Indexer
	list func() []any
}

func (l listed) GetIndexer() cache.Indexer {
	return listedIndexer{l.SharedIndexInformer.GetIndexer(), l.list}
}

func (l listedIndexer) List() []any { return l.list() }

func check(err error) {
	if err != nil {
		klog.ExitDepth(1, err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	config := options.NewKubeRouterConfig()
	config.AddFlags(pflag.CommandLine)
	pflag.Parse()
	failuresFile := os.Getenv("FAILURES_FILE")
	if config.RunRouter || config.RunServiceProxy || !config.UseNftablesForNetpol || failuresFile == "" {
		klog.Exit("only the worker of the coxctl that was released with this package can run this build")
	}
	rest := must(clientcmd.BuildConfigFromFlags("", config.Kubeconfig))
	rest.ContentType = "application/vnd.kubernetes.protobuf"
	client := must(kubernetes.NewForConfig(rest))

	// The first sync replaces the rules of the previous process, so it must see all objects.
	var never chan struct{}
	factory := informers.NewSharedInformerFactory(client, 0)
	cluster := &view{
		pods:       factory.Core().V1().Pods().Informer(),
		namespaces: factory.Core().V1().Namespaces().Informer(),
		policies:   factory.Networking().V1().NetworkPolicies().Informer(),
		node:       config.HostnameOverride,
	}
	factory.Start(never)
	factory.WaitForCacheSync(never)
	node := must(utils.NewRemoteKRNode(must(utils.GetNodeObject(client, cluster.node))))
	cluster.nodeIP = node.GetPrimaryNodeIP().String()

	ranges := must(svcip.NewValidator(svcip.Config{ClusterIPCIDRs: config.ClusterIPCIDRs, EnableIPv4: true}))
	tables := must(netpol.NewKnftablesInterfaces(context.Background(), config))
	rules := &table{Interface: tables[core.IPv4Protocol], cluster: cluster, failuresFile: failuresFile}
	tables[core.IPv4Protocol] = rules
	controller := must(netpol.NewNetworkPolicyController(client, config, cluster, &sync.Mutex{}, nil, nil, nil, ranges, tables))
	rules.requestSync = controller.RequestFullSync
	cluster.watchSandboxes(controller.RequestFullSync)

	heartbeats := make(chan *healthcheck.ControllerHeartbeat)
	go func() {
		for range heartbeats {
		}
	}()
	var running sync.WaitGroup
	running.Add(1)
	controller.Run(heartbeats, never, &running)
}
