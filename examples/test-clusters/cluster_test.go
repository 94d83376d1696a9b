// A cluster for each test: coxctl cluster run --manifests manifests.yaml -- go test cluster_test.go
package example

import (
	"bufio"
	"os"
	"os/exec"
	"testing"
)

// clone returns a kubeconfig's path, for kubectl or clientcmd.BuildConfigFromFlags.
func clone(t *testing.T) string {
	cluster := exec.Command("coxctl", "cluster", "run", "--until-eof", "--from", os.Getenv("COXCTL_CLUSTER_DIR"))
	cluster.Stderr = os.Stderr
	stdin, _ := cluster.StdinPipe()
	stdout, _ := cluster.StdoutPipe()
	t.Cleanup(func() { stdin.Close(); cluster.Wait() })
	lines := bufio.NewScanner(stdout)
	if err := cluster.Start(); err != nil || !lines.Scan() {
		t.Fatal("the cluster did not start: ", err)
	}
	return lines.Text()
}

func TestEachDeletesItsOwnConfigMap(t *testing.T) {
	for _, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kubectl := exec.Command("kubectl", "--kubeconfig", clone(t), "delete", "configmap/colors")
			if output, err := kubectl.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, output)
			}
		})
	}
}
