package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"encoding/pem"
	"math/big"
	"net"
	"net/url"
	"strings"
	"time"
)

var now = time.Unix(1_700_000_000, 0)

func ellipticKey(curve elliptic.Curve) crypto.Signer {
	return must(ecdsa.GenerateKey(curve, rand.Reader))
}

var (
	usualKeys   = []crypto.Signer{ellipticKey(elliptic.P256()), ellipticKey(elliptic.P256()), ellipticKey(elliptic.P256()), ellipticKey(elliptic.P256())}
	unusualKeys = []crypto.Signer{ellipticKey(elliptic.P384()), ellipticKey(elliptic.P224()), ed25519.NewKeyFromSeed(make([]byte, 32)),
		must(rsa.GenerateKey(rand.Reader, 1024)), must(rsa.GenerateKey(rand.Reader, 2048))}
)

type holder struct {
	x509.Certificate
	key crypto.Signer
}

func extension(critical bool, value string, id ...int) pkix.Extension {
	return pkix.Extension{Id: id, Critical: critical, Value: must(hex.DecodeString(value))}
}

func rawName(tag int, text string) []byte {
	value := asn1.RawValue{Tag: tag, Bytes: []byte(text)}
	return must(asn1.Marshal(pkix.RDNSequence{{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: value}}}))
}

func ipNetwork(text string) *net.IPNet {
	_, network, err := net.ParseCIDR(text)
	return must(network, err)
}

// vary gives a certificate one unusual property.
func vary(d dice, h *holder) {
	domain := func() []string {
		return []string{d.word("svc .svc ns.svc hook.ns.svc NS.svc s.svc other .hook.ns.svc")}
	}
	network := func() []*net.IPNet {
		return []*net.IPNet{ipNetwork(d.word("192.0.2.0/24 198.51.100.0/24 2001:db8::/32"))}
	}
	pick(d,
		func() { h.key = pick(d, unusualKeys...) },
		func() { h.key = pick(d, unusualKeys...) },
		func() { h.key = usualKeys[0] },
		func() { h.Subject = pkix.Name{CommonName: "0"} },
		func() { h.Subject = pkix.Name{} },
		func() {
			h.RawSubject = rawName(pick(d, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagT61String), d.word("a a_b * é"))
		},
		func() { h.Subject, h.DNSNames = pkix.Name{CommonName: "hook.ns.svc"}, nil },
		func() {
			h.DNSNames = []string{d.word("*.ns.svc *.svc h*.ns.svc *.*.svc HOOK.ns.svc hook.ns.svc. * 192.0.2.1"), d.word("a a..b x_y")}
		},
		func() { h.EmailAddresses = []string{d.word("a@ns.svc a@other a")} },
		func() {
			h.URIs = []*url.URL{must(url.Parse(d.word("spiffe://ns.svc/a https://other:1 urn:a https://192.0.2.1")))}
		},
		func() { h.NotAfter = now.Add(time.Duration(d.Intn(2)-1) * time.Second) },
		func() { h.NotBefore = now.Add(time.Duration(d.Intn(2)) * time.Second) },
		func() { h.IsCA = !h.IsCA },
		func() { h.BasicConstraintsValid = false },
		func() { h.IsCA, h.MaxPathLen, h.MaxPathLenZero = true, d.Intn(2), true },
		func() {
			h.KeyUsage = pick(d, 0, x509.KeyUsageCertSign, x509.KeyUsageDigitalSignature, x509.KeyUsageCRLSign)
		},
		func() {
			h.ExtKeyUsage = []x509.ExtKeyUsage{pick(d, x509.ExtKeyUsageAny, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageNetscapeServerGatedCrypto)}
		},
		func() { h.SubjectKeyId = []byte{1} },
		func() { h.PermittedDNSDomains, h.PermittedDNSDomainsCritical = domain(), d.oneIn(2) },
		func() { h.ExcludedDNSDomains = domain() },
		func() { h.PermittedIPRanges = network() },
		func() { h.ExcludedIPRanges = network() },
		func() { h.PermittedEmailAddresses, h.PermittedURIDomains = []string{d.word("svc a@ns.svc")}, domain() },
		func() { h.Policies = []x509.OID{must(x509.ParseOID(d.word("2.999.1 2.999.2 2.5.29.32.0")))} },
		func() {
			h.ExtraExtensions = append(h.ExtraExtensions, pick(d,
				extension(d.oneIn(2), "0500", 2, 999, 3),
				extension(d.oneIn(2), "03020520", 2, 16, 840, 1, 113730, 1, 1), // Netscape's type: S/MIME
				extension(d.oneIn(2), "3003800109", 2, 5, 29, 35),              // another key's identifier
				extension(false, "3000", 2, 5, 29, 35),
				extension(d.oneIn(2), "3003800100", 2, 5, 29, 36),           // requires a policy
				extension(d.oneIn(2), "3008a0063004a4023000", 2, 5, 29, 30), // constrains directory names
				extension(false, "30058703010203", 2, 5, 29, 17),            // an address of three bytes
				extension(false, "0500", 2, 5, 29, pick(d, 15, 19, 31, 37))))
		})()
}

// issue returns the PEM text, or "" if Go does not write such a certificate.
func issue(d dice, h, issuer holder) string {
	parent := x509.Certificate{Subject: issuer.Subject, RawSubject: issuer.RawSubject, SubjectKeyId: issuer.SubjectKeyId}
	if d.oneIn(40) {
		parent.RawSubject = rawName(asn1.TagUTF8String, issuer.Subject.CommonName)
	}
	if _, isRSA := issuer.key.(*rsa.PrivateKey); isRSA {
		h.SignatureAlgorithm = pick(d, x509.SHA256WithRSA, x509.SHA512WithRSA, x509.SHA256WithRSAPSS, x509.SHA1WithRSA)
	} else if d.oneIn(25) {
		h.SignatureAlgorithm = pick(d, x509.ECDSAWithSHA1, x509.ECDSAWithSHA512)
	}
	der, err := x509.CreateCertificate(rand.Reader, &h.Certificate, &parent, h.key.Public(), issuer.key)
	if err != nil {
		return ""
	}
	if d.oneIn(60) {
		der[len(der)-1] ^= 1
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// The input is a CA bundle, the certificates that the peer sends, and the host, which a client lacks.
func chainCase(d dice) ([]string, any, error) {
	holders := make([]holder, pick(d, 1, 2, 2, 2, 3, 3, 4))
	for i := range holders {
		holders[i] = holder{x509.Certificate{
			SerialNumber: big.NewInt(int64(i)), Subject: pkix.Name{CommonName: string(rune('0' + i))},
			NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour), BasicConstraintsValid: true, IsCA: true,
		}, usualKeys[i]}
	}
	leaf := &holders[len(holders)-1]
	leaf.IsCA, leaf.DNSNames = false, []string{"hook.ns.svc"}
	leaf.IPAddresses = []net.IP{net.ParseIP(d.word("192.0.2.1 192.0.2.1 2001:db8::1"))}
	for n := 1 + d.Intn(3); n > 0; n-- {
		vary(d, &holders[d.Intn(len(holders))])
	}
	var bundle, sent string
	for i, h := range holders {
		issuer := holders[max(i-1, 0)]
		text := issue(d, h, issuer)
		if i == len(holders)-1 && text == "" {
			return nil, nil, nil
		}
		if i+1 < len(holders) && d.oneIn(6) {
			// A second certificate of the same CA, as during a rotation.
			vary(d, &h)
			twin := issue(d, h, issuer)
			text = pick(d, twin+text, text+twin)
		}
		if (i == 0) != d.oneIn(15) {
			bundle += text
		}
		if i == len(holders)-1 || (i > 0) != d.oneIn(15) {
			sent = text + sent
		}
	}
	if d.oneIn(10) {
		bundle = "-----BEGIN CERTIFICATE-----\n" + d.word("AAAA !") + "\n-----END CERTIFICATE-----\n" + bundle
	}
	host := d.word("∅ ∅ ∅ hook.ns.svc hook.ns.svc hook.ns.svc hook.ns.svc hook.ns.svc Hook.ns.svc. ns.svc 192.0.2.1 ::ffff:192.0.2.1")
	return []string{bundle, sent, host}, true, verify(bundle, sent, host)
}

// As crypto/tls and the API server's authenticator verify their peers.
func verify(bundle, sent, host string) error {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), DNSName: host, CurrentTime: now}
	if host == "" {
		options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	options.Roots.AppendCertsFromPEM([]byte(bundle))
	var leaf *x509.Certificate
	for block, rest := pem.Decode([]byte(sent)); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return err
		}
		if leaf == nil {
			leaf = certificate
		} else {
			options.Intermediates.AddCert(certificate)
		}
	}
	_, err := leaf.Verify(options)
	return err
}

func pemCase(d dice) ([]string, any, error) {
	var text strings.Builder
	for n := 1 + d.Intn(3); n > 0; n-- {
		text.WriteString(d.mutate("-----BEGIN␣A-----\nYWJj\nZA==\n-----END␣A-----\n -----BEGIN␣B␣C-----\r\nk:␣v\r\n\r\nYQ==\r\n-----END␣B␣C-----\r\n "+
			"-----BEGIN␣A-----\n-----END␣A-----\n", "\n \r ␣ \t - = : a YWJj -----BEGIN␣A-----\n -----END␣A-----\n"))
	}
	blocks := [][]any{}
	for block, rest := pem.Decode([]byte(text.String())); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, []any{block.Type, len(block.Headers) > 0, hex.EncodeToString(block.Bytes)})
	}
	return []string{text.String()}, blocks, nil
}
