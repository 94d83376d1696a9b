package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"

	coordination "k8s.io/api/coordination/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
)

var (
	lock   sync.Mutex
	totals struct {
		MissingWatches   int    `json:"missing_watches"`
		Handshakes       int    `json:"handshakes"`
		Connections      int    `json:"connections"` // those that have carried a request
		Failures         int    `json:"failures"`    // attempts, also if client-go repeats them
		LastFailure      string `json:"last_failure"`
		LongestRenewalMs int64  `json:"longest_renewal_ms"` // since the previous line
	}
)

func count(change func()) {
	lock.Lock()
	defer lock.Unlock()
	change()
}

type watchBody struct {
	io.ReadCloser
	once sync.Once
}

func (b *watchBody) Close() error {
	b.once.Do(func() { count(func() { totals.MissingWatches++ }) })
	return b.ReadCloser.Close()
}

// counter adds the requests of one node to the totals.
type counter struct {
	next http.RoundTripper
	used map[net.Conn]bool
}

func (c counter) RoundTrip(request *http.Request) (*http.Response, error) {
	trace := &httptrace.ClientTrace{
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
			if err == nil {
				count(func() { totals.Handshakes++ })
			}
		},
		GotConn: func(got httptrace.GotConnInfo) {
			count(func() {
				if !c.used[got.Conn] {
					c.used[got.Conn] = true
					totals.Connections++
				}
			})
		},
	}
	response, err := c.next.RoundTrip(request.WithContext(httptrace.WithClientTrace(request.Context(), trace)))
	count(func() {
		if err != nil {
			totals.Failures, totals.LastFailure = totals.Failures+1, err.Error()
		} else if response.StatusCode >= 400 {
			totals.Failures, totals.LastFailure = totals.Failures+1, response.Status+" for "+request.URL.Path
		} else if request.URL.Query().Has("watch") {
			totals.MissingWatches--
			response.Body = &watchBody{ReadCloser: response.Body}
		}
	})
	return response, err
}

// connect returns clients for core/v1 and for Leases, which share one transport. Each index has its own source
// address, and 0 is the administrator, who has no rate limit.
func connect(ca tls.Certificate, url, name, group string, index int) (v1, leases *rest.RESTClient) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(int64(1 + index)),
		Subject:      pkix.Name{CommonName: name, Organization: []string{group}},
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     time.Now().Add(24 * time.Hour),
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	certificate := must(x509.CreateCertificate(rand.Reader, template, ca.Leaf, &key.PublicKey, ca.PrivateKey))
	source := &net.TCPAddr{IP: net.IPv4(127, 77, byte(index/250), byte(1+index%250))}
	dialer := net.Dialer{Timeout: 30 * time.Second, LocalAddr: source}
	config := rest.Config{Host: url, QPS: -1, UserAgent: "kubelet", Dial: dialer.DialContext}
	if index > 0 {
		config.QPS, config.Burst = 50, 100
		config.WrapTransport = func(next http.RoundTripper) http.RoundTripper { return counter{next, map[net.Conn]bool{}} }
	}
	config.CAFile, config.ServerName = *serverCA, "127.0.0.1"
	config.CertData = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	config.KeyData = pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(key))})
	config.ContentType, config.NegotiatedSerializer = runtime.ContentTypeProtobuf, codecs()
	shared := must(rest.HTTPClientFor(&config))
	in := func(path string, version schema.GroupVersion) *rest.RESTClient {
		config.APIPath, config.GroupVersion = path, &version
		return must(rest.RESTClientForConfigAndClient(&config, shared))
	}
	return in("/api", core.SchemeGroupVersion), in("/apis", coordination.SchemeGroupVersion)
}

var codecs = sync.OnceValue(func() runtime.NegotiatedSerializer {
	scheme := runtime.NewScheme()
	core.AddToScheme(scheme)
	coordination.AddToScheme(scheme)
	return serializer.NewCodecFactory(scheme).WithoutConversion()
})
