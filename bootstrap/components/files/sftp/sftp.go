// Package sftp is the back end of package files for SFTP servers.
package sftp

import (
	"fmt"
	"os"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote"
	"github.com/understudy-ha/understudy/plugins/component"
)

const exampleURL = "sftp://orders@sftp.example.com"

// Components returns the definitions of the consumer and the producer.
func Components() []component.Definition { return backend().Components() }

func backend() files.Backend {
	return files.Backend{Name: "sftp", Noun: "a folder on an SFTP server", New: newLocation, Options: slices.Concat([]component.Option{
		{Name: "url", Type: component.TypeString, Required: true, Example: exampleURL, Doc: "`sftp://USER@HOST:PORT`. The port is 22 by default."},
		{Name: "user", Type: component.TypeString, Doc: "The user, if `url` has none."},
		{Name: "key-file", Type: component.TypeFile, Doc: "A private key in OpenSSH or PEM format. Set this, `password`, or both."},
		{Name: "key-passphrase", Type: component.TypeString, Secret: true, Doc: "The passphrase of an encrypted key."},
		{Name: "password", Type: component.TypeString, Secret: true, Doc: "The password, which also answers a keyboard-interactive prompt."},
		{Name: "known-hosts", Type: component.TypeFile, Required: true, Example: "known_hosts", Doc: "A file with the server's host key, in the format of OpenSSH."},
		{Name: "legacy-algorithms", Type: component.TypeBool, Default: "false", Doc: "Also offer SHA-1, DSA, CBC and RC4, for a server that has nothing better."},
		{Name: "fsync", Type: component.TypeBool, Default: "true", Doc: "Have the server write each file to its disk, if it has OpenSSH's extension for that."},
	}, remote.FolderOptions())}
}

func newLocation(options *component.Config, env component.Env) (files.Location, error) {
	d := &dialer{
		endpoint: remote.ParseURL(options, map[string]string{"sftp": "22"}, exampleURL, "directory"),
		keyFile:  options.Path("key-file"), passphrase: options.String("key-passphrase"),
		knownHosts: options.Path("known-hosts"), legacy: options.Bool("legacy-algorithms"),
		logins: component.Shared(env.Process, func() *remote.Logins { return &remote.Logins{} }),
	}
	d.endpoint.ReadLogin(options)
	if d.keyFile == "" && d.endpoint.Password == "" {
		options.Errorf("key-file", "set key-file, password, or both")
	}
	if d.keyFile == "" && d.passphrase != "" {
		options.Errorf("key-passphrase", "has no effect without key-file")
	}
	s := &storage{dialer: d, pool: remote.NewPool(remote.ReadLimits(options), d.login), features: remote.FolderFeatures(options), fsync: options.Bool("fsync")}
	s.features.Exclusive = true
	return files.Location{Storage: s, Server: d.endpoint.String(), Directory: remote.Directory(options)}, nil
}

// Survey implements component.Surveyor. The files are read again for each login, so that they can be replaced without a reload.
func (s *storage) Survey() (findings []component.Finding) {
	if _, err := s.dialer.readKey(); err != nil {
		findings = append(findings, component.Finding{Option: "key-file", Message: err.Error()})
	}
	switch hosts, err := readKnownHosts(s.dialer.knownHosts, s.dialer.endpoint.Address()); {
	case err != nil:
		findings = append(findings, component.Finding{Option: "known-hosts", Message: err.Error()})
	case len(hosts.keys) == 0:
		problem := "has no key for " + s.dialer.endpoint.Address()
		if _, err := os.Stat(hosts.file); err != nil {
			problem = "does not exist"
		}
		findings = append(findings, component.Finding{
			Option: "known-hosts", Message: fmt.Sprintf("%s %s; bootstrap test-connection shows the line to add", hosts.file, problem),
		})
	}
	return findings
}
