package remote

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/internal/certs"
	"github.com/understudy-ha/understudy/plugins/component"
)

// TimeoutOption is the option for Limits.Timeout.
func TimeoutOption() component.Option {
	return component.Option{
		Name: "timeout", Type: component.TypeDuration, Default: "30s", Min: "100ms",
		Doc: "How long the server may be silent before a call fails. A transfer that makes progress may take any time.",
	}
}

// FolderOptions are those of a server with folders and sessions. [ReadLimits], [Directory] and [FolderFeatures] read them.
func FolderOptions() []component.Option {
	return []component.Option{
		{Name: "directory", Type: component.TypeString, Required: true, Example: "outbox", Doc: "The folder on the server. A relative path starts at the login folder."},
		{Name: "rename", Type: component.TypeBool, Default: "true", Doc: "`false` for a server that forbids renaming. Files are then read and written in place."},
		{Name: "fence", Type: component.TypeBool, Default: "true", Doc: "The producer stages files in a hidden subfolder, which a new master renames to stop the old one. " +
			"`false` for a server that forbids subfolders."},
		{Name: "connections", Type: component.TypeInt, Default: "4", Min: "1", Max: "64", Doc: "How many calls run at a time, each on its own connection. " +
			"A file that is being read takes one more."},
		TimeoutOption(),
	}
}

// Limits bound the use of a server.
type Limits struct {
	Timeout     time.Duration
	Connections int
}

// ReadLimits reads the options timeout and connections.
func ReadLimits(options *component.Config) Limits {
	return Limits{Timeout: options.Duration("timeout"), Connections: options.Int("connections")}
}

// Directory reads the option directory.
func Directory(options *component.Config) string {
	directory := options.String("directory")
	if strings.ContainsAny(directory, "\x00\r\n") {
		options.Errorf("directory", "contains a line break or a null character")
	}
	return path.Clean(directory)
}

// FolderFeatures reads the options rename and fence.
func FolderFeatures(options *component.Config) files.Features {
	rename := options.Bool("rename")
	if !rename && options.Has("fence") && options.Bool("fence") {
		options.Errorf("fence", "needs rename: true")
	}
	return files.Features{Folders: true, Rename: rename, Fence: rename && options.Bool("fence"), TimeStep: time.Second}
}

// Endpoint is a server with the account on it.
type Endpoint struct {
	Scheme, Host, Port string
	User, Password     string
}

// Address returns host:port.
func (e Endpoint) Address() string { return net.JoinHostPort(e.Host, e.Port) }

// String returns the URL without the password.
func (e Endpoint) String() string {
	return (&url.URL{Scheme: e.Scheme, User: url.User(e.User), Host: e.Address()}).String()
}

// ParseURL reads the option url. ports has the default port of each allowed scheme, and folder names the option that takes a path.
// Errors do not quote the URL, which may contain a password.
func ParseURL(options *component.Config, ports map[string]string, example, folder string) Endpoint {
	text := options.String("url")
	parsed, err := url.Parse(text)
	switch {
	case text == "": // reported as missing
		return Endpoint{}
	case err != nil || ports[parsed.Scheme] == "" || parsed.Hostname() == "" || parsed.RawQuery+parsed.Fragment != "":
		options.Errorf("url", "want a URL such as %s", example)
		return Endpoint{}
	case strings.Trim(parsed.Path, "/") != "":
		options.Errorf("url", "must not have a path; set %s", folder)
	}
	e := Endpoint{Scheme: parsed.Scheme, Host: strings.ToLower(parsed.Hostname()), Port: cmp.Or(parsed.Port(), ports[parsed.Scheme]), User: parsed.User.Username()}
	if port, err := strconv.ParseUint(e.Port, 10, 16); err != nil || port == 0 {
		options.Errorf("url", "the port must be between 1 and 65535")
	}
	e.Password, _ = parsed.User.Password()
	return e
}

// ReadLogin adds the options user and password to what the URL has.
func (e *Endpoint) ReadLogin(options *component.Config) {
	for name, value := range map[string]*string{"user": &e.User, "password": &e.Password} {
		if options.Has(name) && *value != "" {
			options.Errorf(name, "is also set in url; remove one of the two")
		}
		if *value = cmp.Or(*value, options.String(name)); strings.ContainsAny(*value, "\x00\r\n") {
			options.Errorf(name, "contains a line break or a null character")
		}
	}
	if e.User == "" && e.Host != "" {
		options.Errorf("user", "is missing; set it, or write it into url")
	}
}

// TLSOptions are the options that [ReadTLS] reads.
func TLSOptions() []component.Option {
	return []component.Option{
		{Name: "ca-file", Type: component.TypeFile, Doc: "Certificate authorities in place of the system's, or the server's self-signed certificate."},
		{Name: "cert-file", Type: component.TypeFile, Doc: "The client certificate."},
		{Name: "key-file", Type: component.TypeFile, Doc: "The key of the client certificate."},
	}
}

// ReadTLS reads the files of [TLSOptions]. It returns nil if the connection is not encrypted.
func ReadTLS(options *component.Config, encrypted bool) *tls.Config {
	if !encrypted {
		for _, option := range TLSOptions() {
			if options.Has(option.Name) {
				options.Errorf(option.Name, "has no effect without TLS")
			}
		}
		return nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if file := options.Path("ca-file"); file != "" {
		var err error
		if config.RootCAs, err = certs.LoadPool(file); err != nil {
			options.Errorf("ca-file", "%v", err)
		}
	}
	switch cert, key := options.Path("cert-file"), options.Path("key-file"); {
	case cert == "" && key == "":
	case cert == "" || key == "":
		options.Errorf("cert-file", "set both cert-file and key-file, or neither")
	default:
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			options.Errorf("cert-file", "%v", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

// ExplainTLS adds advice to the error for a certificate that is not trusted.
func ExplainTLS(err error) error {
	if _, is := errors.AsType[x509.UnknownAuthorityError](err); is {
		return fmt.Errorf("%w; set ca-file to the certificate of the server or of its authority", err)
	}
	return err
}
