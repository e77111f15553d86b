package contract_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/reflection"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/understudy-ha/understudy/plugins/contract"
	profilerv1 "github.com/understudy-ha/understudy/proto/gen/understudy/profiler/v1"
)

// certify makes a certificate without host names that is valid for an hour. It is self-signed if issuer is nil.
func certify(t *testing.T, name string, from time.Time, issuer *tls.Certificate) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotBefore: from, NotAfter: from.Add(time.Hour),
		IsCA: name == "authority", BasicConstraintsValid: true,
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// askServices serves an agent with one certificate, and asks for its services as a host to which another, or none, was announced.
func askServices(t *testing.T, presented, announced *tls.Certificate, addReflection func(*grpc.Server)) ([]string, error) {
	t.Helper()
	config, _, err := contract.NewClientConfig("agent")
	if err != nil {
		t.Fatal(err)
	}
	if announced != nil { // as go-plugin does
		config.TLSConfig.RootCAs = x509.NewCertPool()
		config.TLSConfig.RootCAs.AddCert(announced.Leaf)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(presented)))
	profilerv1.RegisterAgentServiceServer(server, profilerv1.UnimplementedAgentServiceServer{})
	addReflection(server)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	defer serving.Wait()
	defer server.Stop()
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(credentials.NewTLS(config.TLSConfig)))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return contract.Served(t.Context(), conn, "agent")
}

func reflectV1(server *grpc.Server) { reflection.RegisterV1(server) }

// reflectV1Alpha serves reflection under its older name only.
func reflectV1Alpha(server *grpc.Server) {
	service := reflectionv1.ServerReflection_ServiceDesc
	service.ServiceName = "grpc.reflection.v1alpha.ServerReflection"
	server.RegisterService(&service, reflection.NewServerV1(reflection.ServerOptions{Services: server}))
}

func TestHostTrustsOnlyTheAnnouncedCertificate(t *testing.T) {
	now := time.Now().Add(-time.Minute)
	own, authority := certify(t, "agent", now, nil), certify(t, "authority", now, nil)
	early, expired := certify(t, "agent", now.Add(5*time.Hour), nil), certify(t, "agent", now.Add(-5*time.Hour), nil)
	for name, test := range map[string]struct {
		presented, announced *tls.Certificate
		refusal              string
	}{
		"without a host name":         {own, own, ""},
		"dated in the local zone":     {early, early, ""},
		"expired while it runs":       {expired, expired, ""},
		"issued by the announced one": {certify(t, "agent", now, authority), authority, ""},
		"another with the same name":  {certify(t, "agent", now, nil), own, "not the one in its handshake line"},
		"none announced":              {own, nil, "has no certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := askServices(t, test.presented, test.announced, reflectV1)
			if test.refusal == "" && err != nil {
				t.Error(err)
			}
			if test.refusal != "" && (err == nil || !strings.Contains(err.Error(), test.refusal)) {
				t.Errorf("got %v, want %q", err, test.refusal)
			}
		})
	}
}

func TestEitherVersionOfReflection(t *testing.T) {
	own := certify(t, "agent", time.Now(), nil)
	for version, addReflection := range map[string]func(*grpc.Server){"v1": reflectV1, "v1alpha": reflectV1Alpha} {
		served, err := askServices(t, own, own, addReflection)
		if err != nil || !slices.Equal(served, []string{contract.ServiceAgent}) {
			t.Errorf("%s: %v, %v", version, served, err)
		}
	}
	_, err := askServices(t, own, own, func(*grpc.Server) {})
	if !errors.Is(err, contract.ErrNotServed) || !strings.Contains(err.Error(), "enable gRPC server reflection") {
		t.Errorf("without reflection: %v", err)
	}
}

func TestNormalizeHandshake(t *testing.T) {
	for line, want := range map[string]string{
		"1|1|unix|/a=|grpc|QQ==\r\n":  "1|1|unix|/a=|grpc|QQ",
		"1|1|unix|/a|grpc|QUI=|false": "1|1|unix|/a|grpc|QUI|false",
		"1|1|unix|/a|grpc|QUJD":       "1|1|unix|/a|grpc|QUJD",
		"no handshake=":               "no handshake=",
	} {
		if got := contract.NormalizeHandshake(line); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}
