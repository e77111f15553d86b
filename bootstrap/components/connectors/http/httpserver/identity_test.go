package httpserver

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/http"
	"testing"
)

func TestClientCertificateIsALogin(t *testing.T) {
	loginOf := func(own *x509.Certificate) string {
		return (&endpointConfig{}).loginOf(&http.Request{TLS: &tls.ConnectionState{PeerCertificates: []*x509.Certificate{own}}})
	}
	north := pkix.Name{CommonName: "north"}
	first := loginOf(&x509.Certificate{Subject: north, SerialNumber: big.NewInt(1)})
	if renewed := loginOf(&x509.Certificate{Subject: north, SerialNumber: big.NewInt(2)}); renewed != first {
		t.Errorf("a renewal changes %s to %s", first, renewed)
	}
	for _, other := range []*x509.Certificate{{Subject: pkix.Name{CommonName: "south"}}, {Subject: north, DNSNames: []string{"south"}}} {
		if loginOf(other) == first {
			t.Errorf("%s %q has the login %s", other.Subject, other.DNSNames, first)
		}
	}
}
