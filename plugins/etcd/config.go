package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"runtime"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/understudy-ha/understudy/internal/certs"
	"github.com/understudy-ha/understudy/internal/osfile"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// config is what the node's properties say about the servers.
type config struct {
	// members are URLs of servers of one etcd cluster.
	members []string
	// prefix begins all keys, and ends with a slash.
	prefix string
	// These are files, and empty if they are not needed.
	login, ca, cert, key string
}

// configure reports all faults at once, each with its key.
func configure(v contract.PropertyValues) (config, error) {
	c := config{
		prefix: strings.TrimSuffix(v.String("etcd.prefix"), "/") + "/",
		login:  v.String("etcd.login.file"), ca: v.String("etcd.ca.file"), cert: v.String("etcd.cert.file"), key: v.String("etcd.key.file"),
	}
	var faults []error
	secure := 0 // servers with TLS
	for text := range strings.SplitSeq(v.String("etcd.endpoints"), ",") {
		member, err := parseMember(strings.TrimSpace(text))
		faults = append(faults, err)
		c.members = append(c.members, member)
		if strings.HasPrefix(member, "https:") {
			secure++
		}
	}
	_, err := c.options()
	faults = append(faults, err)
	if errors.Join(faults...) == nil {
		switch {
		case secure == 0 && (c.ca != "" || c.cert != ""):
			faults = append(faults, errors.New("etcd.endpoints: with etcd.ca.file or etcd.cert.file the servers are https://HOST:PORT"))
		case secure > 0 && secure < len(c.members):
			faults = append(faults, errors.New("etcd.endpoints: some servers have http:// and some https://; the login would cross the network in the clear"))
		}
	}
	return c, errors.Join(faults...)
}

// parseMember returns the URL of a server without what does not belong there.
func parseMember(text string) (string, error) {
	const want = "want http://HOST:PORT or https://HOST:PORT, several with commas"
	parsed, err := url.Parse(text)
	switch {
	case err != nil:
		return "", errors.New("etcd.endpoints: an address cannot be read: " + want) // The error has the text in it, and that may have a password.
	case parsed.User != nil:
		return "", errors.New("etcd.endpoints: the user and the password belong in etcd.login.file, not in the address")
	case parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Hostname() == "" || parsed.Port() == "" || strings.Trim(parsed.Path, "/") != "":
		return "", fmt.Errorf("etcd.endpoints: %q: %s", redact.URL(text), want)
	}
	return parsed.Scheme + "://" + parsed.Host, nil
}

// options are those of a client, but for its server. The files are read each time, so that renewed ones count for the next connection.
func (c config) options() (clientv3.Config, error) {
	var o clientv3.Config
	var faults []error
	if c.login != "" {
		var err error
		if o.Username, o.Password, err = readLogin(c.login); err != nil {
			faults = append(faults, fmt.Errorf("etcd.login.file: %w", err))
		}
	}
	o.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	if c.ca != "" {
		var err error
		if o.TLS.RootCAs, err = certs.LoadPool(c.ca); err != nil {
			faults = append(faults, fmt.Errorf("etcd.ca.file: %w", err))
		}
	}
	switch {
	case c.cert == "" && c.key == "":
	case c.cert == "":
		faults = append(faults, errors.New("etcd.cert.file: the certificate for etcd.key.file is missing"))
	case c.key == "":
		faults = append(faults, errors.New("etcd.key.file: the key for etcd.cert.file is missing"))
	default:
		pair, err := tls.LoadX509KeyPair(c.cert, c.key)
		if err != nil {
			faults = append(faults, fmt.Errorf("etcd.cert.file and etcd.key.file: %w", err))
		}
		o.TLS.Certificates = []tls.Certificate{pair}
	}
	return o, errors.Join(faults...)
}

// readLogin reads a file with USER:PASSWORD, as etcdctl --user takes it. No error quotes it.
func readLogin(path string) (user, password string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", "", err
	}
	if runtime.GOOS != "windows" && info.Mode().Perm()&0o007 != 0 {
		return "", "", fmt.Errorf("%s: everybody may read or change it (mode %04o): chmod 600 %s", path, info.Mode()&fs.ModePerm, path)
	}
	if err := osfile.CheckACL(path); err != nil {
		return "", "", fmt.Errorf("%s: %w", path, err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", "", err
	}
	user, password, found := strings.Cut(strings.TrimSpace(string(text)), ":")
	if !found || user == "" || password == "" || strings.ContainsAny(password, "\r\n") {
		return "", "", fmt.Errorf("%s: want one line USER:PASSWORD", path)
	}
	return user, password, nil
}
