// The addresses of this Node's pods come from the container runtime, and not from the API. The kubelet reports an
// address only after the containers have started, and after a boot the API still has the previous ones.

package main

import (
	"encoding/json"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fsnotify/fsnotify"
	core "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// libcni, which every runtime uses, keeps a file here from a sandbox's ADD to its DEL.
const cniResults = "/var/lib/cni/results"

type cniResult struct {
	CniArgs [][2]string
	Result  struct {
		Interfaces []struct{ Name string } // the host's end comes first
		IPs        []struct{ Address netip.Prefix }
	}
}

// sandbox is a pod's network namespace on this Node.
type sandbox struct {
	link        string    // the host's end of its veth pair
	pod         *core.Pod // with the sandbox's address
	isContested bool      // other Nodes may still take its address for another pod's
	isSelected  bool      // by a policy
	isStored    bool      // the API has its pod, and the controller sees it
}

func (r cniResult) podKey() string {
	args := map[string]string{}
	for _, pair := range r.CniArgs {
		args[pair[0]] = pair[1]
	}
	return args["K8S_POD_NAMESPACE"] + "/" + args["K8S_POD_NAME"]
}

// Those of the built-in network whose interface exists. A file that is being written causes another sync.
func readResults() (out []cniResult) {
	links := must(net.Interfaces())
	for _, name := range must(filepath.Glob(cniResults + "/coxswain-*")) {
		var one cniResult
		text, err := os.ReadFile(name)
		if err != nil || json.Unmarshal(text, &one) != nil || len(one.Result.Interfaces) == 0 || len(one.Result.IPs) == 0 {
			continue
		}
		if slices.ContainsFunc(links, func(link net.Interface) bool { return link.Name == one.Result.Interfaces[0].Name }) {
			out = append(out, one)
		}
	}
	return out
}

func hasAddress(pod *core.Pod) bool {
	return pod.Status.PodIP != "" && !pod.Spec.HostNetwork &&
		pod.Status.Phase != core.PodSucceeded && pod.Status.Phase != core.PodFailed
}

// listPods begins a sync. It returns the other Nodes' pods, and one for each sandbox of this Node.
func (v *view) listPods() (out []any) {
	v.local, v.all = nil, nil
	own := map[string]*core.Pod{}
	claims := map[string][]*core.Pod{} // by address
	for _, object := range v.pods.GetStore().List() {
		pod := object.(*core.Pod)
		if pod.Spec.NodeName == v.node {
			own[pod.Namespace+"/"+pod.Name] = pod
		}
		if hasAddress(pod) {
			claims[pod.Status.PodIP] = append(claims[pod.Status.PodIP], pod)
			if pod.Spec.NodeName != v.node {
				v.all = append(v.all, pod)
			}
		}
	}
	for _, result := range readResults() {
		stored, isStored := own[result.podKey()]
		if !isStored {
			// A static pod may have no mirror pod. Its labels are unknown, so it waits if a policy could select it.
			stored = &core.Pod{}
			stored.Namespace, stored.Name, _ = strings.Cut(result.podKey(), "/")
			if len(must(v.policies.GetIndexer().IndexKeys(cache.NamespaceIndex, stored.Namespace))) > 0 {
				continue
			}
		}
		link, ip := result.Result.Interfaces[0].Name, result.Result.IPs[0].Address.Addr().String()
		pod := *stored
		pod.Name += "/" + link // the controller names a chain after it, and a pod may briefly have two sandboxes
		pod.Status = core.PodStatus{HostIP: v.nodeIP, PodIP: ip, PodIPs: []core.PodIP{{IP: ip}}}
		isContested := slices.ContainsFunc(claims[ip], func(other *core.Pod) bool { return other != stored })
		if isContested {
			klog.Infof("%s waits, because the status of another pod still has its address %s", result.podKey(), ip)
		}
		v.local = append(v.local, &sandbox{link: link, pod: &pod, isContested: isContested, isStored: isStored})
		if isStored {
			v.all = append(v.all, &pod)
		}
	}
	for _, pod := range v.all {
		out = append(out, pod)
	}
	return out
}

// watchSandboxes calls changed for each new sandbox, and for each new pod of this Node, which may come second.
func (v *view) watchSandboxes(changed func()) {
	must(v.pods.AddEventHandler(cache.FilteringResourceEventHandler{
		FilterFunc: func(object any) bool {
			pod, isPod := object.(*core.Pod)
			return isPod && pod.Spec.NodeName == v.node
		},
		Handler: cache.ResourceEventHandlerFuncs{AddFunc: func(any) { changed() }},
	}))
	watcher := must(fsnotify.NewWatcher())
	check(os.MkdirAll(cniResults, 0o700))
	check(watcher.Add(cniResults))
	go func() {
		for {
			select {
			case <-watcher.Events:
			case <-watcher.Errors: // events were lost
			}
			changed()
		}
	}()
}
