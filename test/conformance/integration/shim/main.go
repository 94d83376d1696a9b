// This program holds all of upstream's integration tests. Started as NAME.test in a package's directory, it runs the
// function $SHIM_TEST. It finds Coxswain in PATH, under upstream's program names. run.py provides all that.
package main

import (
	"crypto/rsa"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/keyutil"
	"k8s.io/kubernetes/shim/hook"
	"k8s.io/kubernetes/test/integration/framework"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[V any](value V, err error) V {
	check(err)
	return value
}

// tempFile returns the path of a new file with these contents.
func tempFile(contents []byte) string {
	path := must(os.MkdirTemp("", "shim")) + "/file"
	check(os.WriteFile(path, contents, 0o600))
	return path
}

func useKeysIn(directory string) {
	var next atomic.Int32
	hook.PrivateKey = func() *rsa.PrivateKey {
		path := fmt.Sprintf("%s/%d.key", directory, next.Add(1)%16)
		return must(keyutil.PrivateKeyFromFile(path)).(*rsa.PrivateKey)
	}
	hook.ServingCertificate = func(to string) { check(os.CopyFS(to, os.DirFS(directory+"/serving"))) }
}

// startDatastore uses the tests' default address, which is in this process's own network namespace.
func startDatastore() {
	start("etcd", "--data-dir="+os.TempDir()+"/etcd", "--log-level=warn")
	check(wait.Poll(10*time.Millisecond, time.Minute, func() (bool, error) {
		response, err := http.Get(framework.GetEtcdURL() + "/health")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK, nil
	}))
}

func main() {
	hook.Enabled = os.Getenv("SHIM_CONTROL") == ""
	useKeysIn(os.Getenv("SHIM_KEYS"))
	startDatastore()
	testing.Init()
	testing.Main(regexp.MatchString, []testing.InternalTest{tests[os.Getenv("SHIM_TEST")]}, nil, nil)
}
