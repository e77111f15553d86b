// Package ftp is the back end of package files for FTP servers, with TLS by default.
package ftp

import (
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote"
	"github.com/understudy-ha/understudy/plugins/component"
)

const exampleURL = "ftp://orders@ftp.example.com"

// Components returns the definitions of the consumer and the producer.
func Components() []component.Definition { return backend().Components() }

func backend() files.Backend {
	return files.Backend{Name: "ftp", LocalTimes: true, Noun: "a folder on an FTP or FTPS server", New: newLocation, Options: slices.Concat([]component.Option{
		{Name: "url", Type: component.TypeString, Required: true, Example: exampleURL, Doc: "`ftp://USER@HOST:PORT` starts TLS with `AUTH TLS`, by default on port 21. " +
			"`ftps://` is implicit TLS, by default on port 990."},
		{Name: "user", Type: component.TypeString, Doc: "The user, if `url` has none."},
		{Name: "password", Type: component.TypeString, Secret: true, Doc: "The password."},
		{Name: "tls", Type: component.TypeBool, Default: "true", Doc: "`false` sends the password and the files unencrypted."},
	}, remote.TLSOptions(), remote.FolderOptions())}
}

func newLocation(options *component.Config, env component.Env) (files.Location, error) {
	d := &dialer{
		endpoint: remote.ParseURL(options, map[string]string{"ftp": "21", "ftps": "990"}, exampleURL, "directory"),
		logins:   component.Shared(env.Process, func() *remote.Logins { return &remote.Logins{} }),
	}
	d.tls = remote.ReadTLS(options, d.endpoint.Host, options.Bool("tls"), env.Logger)
	d.endpoint.ReadLogin(options)
	if d.implicit() && d.tls == nil {
		options.Errorf("tls", "ftps:// always uses TLS; write ftp:// for an unencrypted connection")
	}
	pool := remote.NewPool(env.Process, remote.ReadLimits(options), remote.Login[*session]{
		Account: d.endpoint.String(), Open: d.login,
		Settings: fmt.Sprintf("%q %t %q %q %q", d.endpoint.Password, d.tls != nil, options.Path("ca-file"), options.Path("cert-file"), options.Strings("fingerprint")),
	})
	s := &storage{pool: pool, features: remote.FolderFeatures(options), log: env.Logger.With("server", d.endpoint.String())}
	return files.Location{Storage: s, Server: d.endpoint.String(), Directory: remote.Directory(options)}, nil
}
