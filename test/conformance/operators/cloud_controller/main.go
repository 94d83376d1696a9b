// A cloud-controller-manager with the in-memory cloud of k8s.io/cloud-provider.
package main

import (
	"log"
	"net"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/app"
	"k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/fake"
	"k8s.io/cloud-provider/options"
	"k8s.io/component-base/cli/flag"
)

// It reports every instance as missing, which matters only once its Node is not ready.
func newCloud(*config.CompletedConfig) cloudprovider.Interface {
	return &fake.Cloud{
		EnableInstancesV2: true,
		ProviderID:        map[types.NodeName]string{"vm": "fake://vm"},
		Addresses:         []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "192.0.2.10"}},
		Zone:              cloudprovider.Zone{Region: "region", FailureDomain: "zone-a"},
		ExternalIP:        net.ParseIP("192.0.2.1"),
		RouteMap:          map[string]*fake.Route{},
	}
}

func main() {
	defaults, err := options.NewCloudControllerManagerOptions()
	if err == nil {
		err = app.NewCloudControllerManagerCommand(
			defaults, newCloud, app.DefaultInitFuncConstructors, nil, flag.NamedFlagSets{}, nil).Execute()
	}
	log.Fatal(err)
}
