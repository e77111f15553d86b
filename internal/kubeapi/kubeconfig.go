package kubeapi

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/internal/redact"
)

// kubeconfig holds the fields of a kubeconfig file that this package uses.
type kubeconfig struct {
	CurrentContext string `yaml:"current-context"`
	Contexts       []struct {
		Name    string
		Context struct{ Cluster, User, Namespace string }
	}
	Clusters []struct {
		Name    string
		Cluster struct {
			Server        string
			Authority     string `yaml:"certificate-authority"`
			AuthorityData string `yaml:"certificate-authority-data"`
			ServerName    string `yaml:"tls-server-name"`
			Insecure      bool   `yaml:"insecure-skip-tls-verify"`
			Proxy         string `yaml:"proxy-url"`
		}
	}
	Users []struct {
		Name string
		User struct {
			Token           string
			TokenFile       string `yaml:"tokenFile"`
			Certificate     string `yaml:"client-certificate"`
			CertificateData string `yaml:"client-certificate-data"`
			Key             string `yaml:"client-key"`
			KeyData         string `yaml:"client-key-data"`
			Username        string
			Exec            any
			Provider        any `yaml:"auth-provider"`
		}
	}
}

// quotedValue matches what an error of the YAML parser quotes of the file, which may be a token.
var quotedValue = regexp.MustCompile("(?s)`.*`|anchor '.*'|key \".*\"")

// FromKubeconfig returns the access that the current context of a kubeconfig file describes.
func FromKubeconfig(path string) (Access, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Access{}, err
	}
	var file kubeconfig
	if err := yaml.Unmarshal(text, &file); err != nil {
		return Access{}, fmt.Errorf("%s: want a kubeconfig file: %s", path, quotedValue.ReplaceAllString(err.Error(), redact.Hidden))
	}
	access, err := file.access(filepath.Dir(path))
	if err != nil {
		return Access{}, fmt.Errorf("%s: %w", path, err)
	}
	access.kubeconfig = path
	return access, nil
}

// access reads the current context. Paths in the file start at its folder.
func (k kubeconfig) access(folder string) (Access, error) {
	var a Access
	if k.CurrentContext == "" {
		return a, fmt.Errorf("current-context is not set")
	}
	cluster, user := "", ""
	for _, c := range k.Contexts {
		if c.Name == k.CurrentContext {
			cluster, user, a.Namespace = c.Context.Cluster, c.Context.User, c.Context.Namespace
		}
	}
	secret := func(key, file, data string) (Secret, error) {
		if data != "" {
			text, err := base64.StdEncoding.DecodeString(data)
			if err != nil {
				return Secret{}, fmt.Errorf("%s-data: %w", key, err)
			}
			return Secret{Text: string(text)}, nil
		}
		if file != "" && !filepath.IsAbs(file) {
			file = filepath.Join(folder, file)
		}
		return Secret{File: file}, nil
	}
	for _, c := range k.Clusters {
		if c.Name != cluster {
			continue
		}
		if c.Cluster.Insecure {
			return a, fmt.Errorf("cluster %s: insecure-skip-tls-verify would make this node trust any server; name its certificate-authority", cluster)
		}
		var err error
		a.Server, a.ServerName = c.Cluster.Server, c.Cluster.ServerName
		if a.Authority, err = secret("certificate-authority", c.Cluster.Authority, c.Cluster.AuthorityData); err != nil {
			return a, fmt.Errorf("cluster %s: %w", cluster, err)
		}
		if c.Cluster.Proxy != "" {
			if a.Proxy, err = url.Parse(c.Cluster.Proxy); err != nil {
				return a, fmt.Errorf("cluster %s: proxy-url cannot be read", cluster) // The error has the text in it, and that may have a password.
			}
		}
	}
	if a.Server == "" {
		return a, fmt.Errorf("the context %s has no cluster with a server", k.CurrentContext)
	}
	if _, err := url.Parse(a.Server); err != nil {
		return a, fmt.Errorf("cluster %s: server %q is not a URL", cluster, redact.URL(a.Server))
	}
	for _, u := range k.Users {
		if u.Name != user {
			continue
		}
		if u.User.Exec != nil || u.User.Provider != nil || u.User.Username != "" {
			return a, fmt.Errorf("user %s: a login by exec, auth-provider or password is not possible here; use the token of a service account, "+
				"or a certificate", user)
		}
		var err1, err2 error
		a.Token, _ = secret("", u.User.TokenFile, "")
		if u.User.TokenFile == "" {
			a.Token = Secret{Text: u.User.Token}
		}
		a.Certificate, err1 = secret("client-certificate", u.User.Certificate, u.User.CertificateData)
		a.Key, err2 = secret("client-key", u.User.Key, u.User.KeyData)
		if err1 != nil || err2 != nil {
			return a, fmt.Errorf("user %s: client-certificate-data and client-key-data have to be base64", user)
		}
	}
	_, err := a.identity()
	return a, err
}
