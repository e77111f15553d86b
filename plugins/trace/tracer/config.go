package tracer

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/understudy-ha/understudy/internal/certs"
	"github.com/understudy-ha/understudy/internal/connect"
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/contract"
)

const (
	protocolGRPC = "grpc"
	protocolHTTP = "http"
)

// config holds the plugin's settings, from -agent:trace=key=value,... or, for the rest, from the properties trace.endpoint, trace.protocol,
// trace.service, trace.sample, trace.ca.file and trace.headers.file.
type config struct {
	// endpoint is http://host:port, or https:// for TLS; with the protocol http it may have a path.
	endpoint *url.URL
	protocol string
	// caFile and headersFile may be empty. stamp identifies the version of them that tls and headers are from.
	caFile, headersFile, stamp string
	// tls is nil without TLS.
	tls *tls.Config
	// headers go with each request: what a collector with a login wants.
	headers map[string]string
	// service is the resource's service.name.
	service string
	// sample is the part of all messages that is exported.
	sample float64
}

// Properties implements contract.PropertyOwner.
func (p *plugin) Properties() []contract.Property { return property.For(property.Trace) }

func parseConfig(premain contract.Premain) (config, error) {
	settings, err := premain.Settings(name, property.For(property.Trace))
	cfg := config{protocol: settings.String("trace.protocol"), service: settings.String("trace.service"), sample: settings.Float("trace.sample")}
	faults := []error{err}
	// These are the ports that every collector has.
	standard := "http://127.0.0.1:4317"
	if cfg.protocol == protocolHTTP {
		standard = "http://127.0.0.1:4318"
	}
	cfg.endpoint, err = parseEndpoint(cmp.Or(settings.String("trace.endpoint"), standard), cfg.protocol)
	faults = append(faults, err)
	cfg.caFile, cfg.headersFile = settings.String("trace.ca.file"), settings.String("trace.headers.file")
	faults = append(faults, cfg.readFiles())
	return cfg, errors.Join(faults...)
}

// readFiles sets stamp, tls and headers.
func (c *config) readFiles() error {
	var tlsErr, headersErr error
	c.stamp = connect.Stamp(c.caFile, c.headersFile)
	if c.endpoint != nil && c.endpoint.Scheme == "https" {
		c.tls, tlsErr = tlsConfig(c.caFile)
	}
	c.headers, headersErr = readHeaders(c.headersFile)
	return errors.Join(tlsErr, headersErr)
}

func (c *config) filesChanged() bool { return c.stamp != connect.Stamp(c.caFile, c.headersFile) }

// readHeaders reads "Name: value" lines; empty ones and those that begin with # do not count. The values are usually secrets, so errors do
// not quote them.
func readHeaders(file string) (map[string]string, error) {
	if file == "" {
		return nil, nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("headers.file: %w", err)
	}
	headers := map[string]string{}
	number := 0
	for line := range strings.Lines(string(content)) {
		number++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		key, value, found := strings.Cut(line, ":")
		key, value = strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value)
		if !found || !httpguts.ValidHeaderFieldName(key) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf("headers.file: %s:%d: want Name: value", file, number)
		}
		headers[key] = value
	}
	return headers, nil
}

func parseEndpoint(text, protocol string) (*url.URL, error) {
	const want = "want a URL such as http://127.0.0.1:4317 (https:// for TLS)"
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("endpoint: it is not a URL; %s", want) // the error quotes the text, which may have a password
	case u.User != nil:
		return nil, fmt.Errorf("endpoint: %q has a login; write it as an Authorization header into trace.headers.file", redact.URL(text))
	case u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.RawQuery != "" || u.Fragment != "":
		return nil, fmt.Errorf("endpoint: %q is none; %s", redact.URL(text), want)
	case protocol == protocolGRPC && strings.Trim(u.Path, "/") != "":
		return nil, fmt.Errorf("endpoint: %q has a path, which gRPC does not support; %s, or protocol=http", redact.URL(text), want)
	}
	if u.Port() == "" {
		port := "4317"
		if protocol == protocolHTTP {
			port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
		}
		u.Host += ":" + port
	}
	return u, nil
}

// tlsConfig trusts the system's authorities, or those in a file.
func tlsConfig(file string) (*tls.Config, error) {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	if file == "" {
		return cfg, nil
	}
	var err error
	if cfg.RootCAs, err = certs.LoadPool(file); err != nil {
		return nil, fmt.Errorf("ca.file: %w", err)
	}
	return cfg, nil
}
