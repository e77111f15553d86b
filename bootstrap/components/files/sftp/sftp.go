// Package sftp is the back end of package files for SFTP servers.
package sftp

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	exampleURL   = "sftp://orders@sftp.example.com"
	exampleJump  = "ssh://relay@bastion.example.com"
	exampleProxy = "socks5://proxy.example.com:1080"
)

// Components returns the definitions of the consumer and the producer.
func Components() []component.Definition { return backend().Components() }

// loginOptions are those of the server and of a jump host.
var loginOptions = []component.Option{
	{Name: "user", Type: component.TypeString, Doc: "The user, if `url` has none."},
	{Name: "key-file", Type: component.TypeFile, Doc: "A private key in OpenSSH or PEM format. Set this, `password`, or both."},
	{Name: "key-passphrase", Type: component.TypeString, Secret: true, Doc: "The passphrase of an encrypted key."},
	{Name: "password", Type: component.TypeString, Secret: true, Doc: "The password, which also answers a keyboard-interactive prompt."},
}

func backend() files.Backend {
	return files.Backend{Name: "sftp", Noun: "a folder on an SFTP server", New: newLocation, Options: slices.Concat([]component.Option{
		{Name: "url", Type: component.TypeString, Required: true, Example: exampleURL, Doc: "`sftp://USER@HOST:PORT`. The port is 22 by default."},
	}, loginOptions, []component.Option{
		{Name: "known-hosts", Type: component.TypeFile, Required: true, Example: "known_hosts", Doc: "A file with the server's host key, in the format of OpenSSH."},
		{Name: "legacy-algorithms", Type: component.TypeBool, Default: "false", Doc: "Also offer SHA-1, DSA, CBC and RC4, for a server that has nothing better."},
		{Name: "fsync", Type: component.TypeBool, Default: "true", Doc: "Have the server write each file to its disk, if it has OpenSSH's extension for that."},
		{Name: "jump", Type: component.TypeObject, Doc: "An SSH server through which the connection is made. Its host key must be in `known-hosts` too.", Options: append([]component.Option{
			{Name: "url", Type: component.TypeString, Required: true, Example: exampleJump, Doc: "`ssh://USER@HOST:PORT`."},
		}, loginOptions...)},
		{Name: "proxy", Type: component.TypeObject, Doc: "A proxy for the connection to the server, or to the jump host.", Options: []component.Option{
			{Name: "url", Type: component.TypeString, Required: true, Example: exampleProxy, Doc: "`socks5://HOST:PORT`, or `http://HOST:PORT` for a proxy that allows `CONNECT`."},
			{Name: "user", Type: component.TypeString, Doc: "The user, if the proxy demands a login."},
			{Name: "password", Type: component.TypeString, Secret: true, Doc: "The password of that user."},
		}},
	}, remote.FolderOptions())}
}

func newLocation(options *component.Config, env component.Env) (files.Location, error) {
	common := dialer{
		knownHosts: options.Path("known-hosts"), legacy: options.Bool("legacy-algorithms"),
		logins: component.Shared(env.Process, func() *remote.Logins { return &remote.Logins{} }),
	}
	if options.Has("proxy") {
		proxy := options.Object("proxy")
		if common.proxy = remote.ParseURL(proxy, map[string]string{"socks5": "1080", "http": "80"}, exampleProxy, "directory"); proxy.Has("user") || proxy.Has("password") {
			common.proxy.ReadLogin(proxy)
		}
	}
	d := withLogin(common, options, "sftp", exampleURL)
	settings := fmt.Sprintf("%#v", *d)
	if options.Has("jump") {
		d.jump = withLogin(common, options.Object("jump"), "ssh", exampleJump)
		settings += fmt.Sprintf("%#v", *d.jump)
	}
	pool := remote.NewPool(env.Process, remote.ReadLimits(options), remote.Login[*session]{Account: d.endpoint.String(), Settings: settings, Open: d.login})
	s := &storage{dialer: d, pool: pool, features: remote.FolderFeatures(options), fsync: options.Bool("fsync")}
	s.features.Exclusive = true
	return files.Location{Storage: s, Server: d.endpoint.String(), Directory: remote.Directory(options)}, nil
}

// withLogin adds url and loginOptions to a dialer.
func withLogin(d dialer, options *component.Config, scheme, example string) *dialer {
	d.endpoint = remote.ParseURL(options, map[string]string{scheme: "22"}, example, "directory")
	d.keyFile, d.passphrase = options.Path("key-file"), options.String("key-passphrase")
	d.endpoint.ReadLogin(options)
	if d.keyFile == "" && d.endpoint.Password == "" {
		options.Errorf("key-file", "set key-file, password, or both")
	}
	if d.keyFile == "" && d.passphrase != "" {
		options.Errorf("key-passphrase", "has no effect without key-file")
	}
	return &d
}

// Survey implements component.Surveyor. The files are read again for each login, so that they can be replaced without a reload.
func (s *storage) Survey() []component.Finding { return s.dialer.survey("key-file") }

func (d *dialer) survey(keyOption string) (findings []component.Finding) {
	if d.jump != nil {
		findings = d.jump.survey("jump")
	}
	if _, err := d.readKey(); err != nil {
		findings = append(findings, component.Finding{Option: keyOption, Message: err.Error()})
	}
	switch hosts, err := readKnownHosts(d.knownHosts, d.endpoint.Address()); {
	case err != nil:
		findings = append(findings, component.Finding{Option: "known-hosts", Message: err.Error()})
	case len(hosts.keys) == 0:
		problem := "has no key for " + d.endpoint.Address()
		if _, err := os.Stat(hosts.file); err != nil {
			problem = "does not exist"
			if !filepath.IsAbs(hosts.file) {
				problem += " in the working directory"
			}
		}
		findings = append(findings, component.Finding{
			Option: "known-hosts", Message: fmt.Sprintf("%s %s; bootstrap test-connection shows the line to add", hosts.file, problem),
		})
	}
	return findings
}
