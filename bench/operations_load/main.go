// The client of bench/operations.py. It reads the HTTPRoute CRD from standard input, and prints a line for each
// operation: its name, the control plane's CPU time and the median latency in microseconds, and its PSS in MB.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

var (
	server = flag.String("server", "", "the API server's URL, on loopback")
	name   = flag.String("server-name", "", "the name in its certificate, if that is not its address")
	ca     = flag.String("ca", "", "the CA of that certificate")
	pair   = flag.String("client", "", "the client's .crt and .key files, without the suffix; or set TOKEN")
	pids   = flag.String("pids", "", "the control plane's processes, comma-separated; their descendants count too")
	scale  = flag.Float64("scale", 1, "multiplies all counts")
	f      = fmt.Sprintf
	config *tls.Config
	client *http.Client
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func connect() *http.Client {
	return &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: config.Clone()}}
}

// open retries after a 429, and ends the run after any other error.
func open(c *http.Client, method, path, media, body string) *http.Response {
	for {
		r := must(http.NewRequest(method, *server+path, strings.NewReader(body)))
		r.Header.Set(map[bool]string{true: "Accept", false: "Content-Type"}[method == "GET"], media)
		if *pair == "" {
			r.Header.Set("Authorization", "Bearer "+os.Getenv("TOKEN"))
		}
		a := must(c.Do(r))
		if a.StatusCode < 300 {
			return a
		}
		if text := must(io.ReadAll(a.Body)); a.StatusCode != 429 {
			log.Fatalf("%d %s %s: %.400s", a.StatusCode, method, path, text)
		}
		time.Sleep(time.Second)
	}
}

func call(method, path, media, body string) []byte {
	return must(io.ReadAll(open(client, method, path, media, body).Body))
}
func post(path, body string) []byte { return call("POST", path, plain, body) }
func get(path, media string) func(int) {
	return func(int) { call("GET", path, media, "") }
}

func decode[T any](body []byte) (out T) {
	must(0, json.Unmarshal(body, &out))
	return
}

func main() {
	flag.Parse()
	if must(url.Parse(*server)).Hostname() != "127.0.0.1" {
		log.Fatal("-server must be on 127.0.0.1")
	}
	config = &tls.Config{ServerName: *name, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(*ca)))
	if *pair != "" {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(*pair+".crt", *pair+".key"))}
	}
	client = connect()
	measureIdle("One idle second")
	builtIn()
	custom(string(must(io.ReadAll(os.Stdin))))
	admission()
	pagesAndWatches()
	conversion()
	namespaces()
	manyCRDs()
}
