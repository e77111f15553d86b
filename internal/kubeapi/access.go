package kubeapi

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
)

// ServiceAccount is the folder in which Kubernetes gives each container its identity.
const ServiceAccount = "/var/run/secrets/kubernetes.io/serviceaccount"

// Access holds the address of an API server, and the credentials for it.
type Access struct {
	// Server is the URL of the server. Proxy leads there, if it is not nil.
	Server string
	Proxy  *url.URL
	// ServerName is the name in the server's certificate, if it is not that in the URL.
	ServerName string
	// Authority are the certificates of the authorities that are trusted in place of the system's.
	Authority Secret
	// A request is authenticated by a token, or by a certificate and its key.
	Token, Certificate, Key Secret
	// Namespace is where the service account belongs, or what the context of a kubeconfig names.
	Namespace string
	// kubeconfig is the file that all this was read from, if any.
	kubeconfig string
}

// Secret is a text, or the file that has it. The files are read for each request, because Kubernetes renews them while a pod runs.
type Secret struct{ Text, File string }

func (s Secret) read() (string, error) {
	if s.File == "" {
		return s.Text, nil
	}
	text, err := os.ReadFile(s.File)
	return string(bytes.TrimSpace(text)), err
}

// InPod returns the access that Kubernetes gives to each container, in its environment and in the folder of the service account.
func InPod(env func(string) string, account string) (Access, error) {
	host, port := env("KUBERNETES_SERVICE_HOST"), env("KUBERNETES_SERVICE_PORT")
	if host == "" {
		return Access{}, errors.New("this node is not in a Kubernetes pod: KUBERNETES_SERVICE_HOST is not set")
	}
	if port == "" {
		port = "443"
	}
	a := Access{
		Server: "https://" + net.JoinHostPort(host, port), Token: Secret{File: filepath.Join(account, "token")},
		Authority: Secret{File: filepath.Join(account, "ca.crt")},
	}
	var err error
	a.Namespace, err = Secret{File: filepath.Join(account, "namespace")}.read()
	if _, fault := a.identity(); errors.Join(err, fault) != nil {
		return Access{}, fmt.Errorf("%w; the pod needs a service account whose token is mounted", errors.Join(err, fault))
	}
	return a, nil
}

// identity is the current content of the credential files of an Access.
type identity struct{ authority, token, certificate, key string }

func (a Access) identity() (identity, error) {
	authority, err1 := a.Authority.read()
	token, err2 := a.Token.read()
	certificate, err3 := a.Certificate.read()
	key, err4 := a.Key.read()
	return identity{authority, token, certificate, key}, errors.Join(err1, err2, err3, err4)
}
