package httpserver

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// The defaults of an endpoint. defaultTimeout is longer than a master waits for its last standby when that falls silent: until then
// nobody can say whether a message is safe. defaultMaxSize leaves room for the metadata in the 64 MiB that the mirror takes.
const (
	defaultTimeout     = "30s"
	defaultReadTimeout = "30s"
	defaultMaxSize     = 60 << 20
)

// endpointConfig is what an Endpoint is made from.
type endpointConfig struct {
	path, wsPath                string
	wsWelcome, wsRateLimited    string
	verbs                       []string
	timeout, readTimeout        time.Duration
	maxSize                     int64
	unpack                      bool
	rateLimit                   string
	username, password, bearer  string
	corsOrigins                 []string
	status                      *service.InterpolatedString
	headers                     map[string]*service.InterpolatedString
	metadata                    *service.MetadataFilter
	address                     string
	certFile, keyFile, clientCA string
}

// spec has the options of the consumer. The names are those of Benthos's http_server, so that files written for it work as they are.
func spec() *service.ConfigSpec {
	return service.NewConfigSpec().Stable().Fields(
		service.NewStringField("address").Description("Of a server of its own; without it the shared one is used.").Default(""),
		service.NewStringField("path").Default("/post"),
		service.NewStringField("ws_path").Description("For websockets.").Default("/post/ws"),
		service.NewStringField("ws_welcome_message").Default(""),
		service.NewStringField("ws_rate_limit_message").Default(""),
		service.NewStringListField("allowed_verbs").Default([]any{http.MethodPost}),
		service.NewDurationField("timeout").Description("How long a sender waits at most.").Default(defaultTimeout),
		service.NewDurationField("read_timeout").Description("How long a sender may pause in the middle of a message.").Default(defaultReadTimeout),
		service.NewIntField("max_size").Description("Of a message, in bytes.").Default(defaultMaxSize),
		service.NewBoolField("decompress").Description("Decode what is sent with a Content-Encoding.").Default(false),
		service.NewStringField("rate_limit").Default(""),
		service.NewStringField("cert_file").Default(""),
		service.NewStringField("key_file").Default(""),
		service.NewStringField("client_ca_file").Description("Senders need a certificate of this authority.").Default(""),
		service.NewObjectField("login",
			service.NewStringField("username").Default(""),
			service.NewStringField("password").Default("").Secret(),
			service.NewStringField("bearer_token").Default("").Secret(),
		).Description("What senders have to know.").Optional(),
		service.NewObjectField("cors",
			service.NewBoolField("enabled").Default(false),
			service.NewStringListField("allowed_origins").Default([]any{}),
		),
		service.NewObjectField("sync_response",
			service.NewInterpolatedStringField("status").Default("200"),
			service.NewInterpolatedStringMapField("headers").Default(map[string]any{"Content-Type": "application/octet-stream"}),
			service.NewMetadataFilterField("metadata_headers"),
		),
	)
}

// reader reads options until one is wrong.
type reader struct {
	parsed *service.ParsedConfig
	err    error
}

func read[T any](r *reader, field func(path ...string) (T, error), path ...string) (value T) {
	if r.err == nil {
		if value, r.err = field(path...); r.err != nil {
			r.err = fmt.Errorf("%s: %w", path[len(path)-1], r.err)
		}
	}
	return value
}

func readEndpoint(parsed *service.ParsedConfig) (endpointConfig, error) {
	r := &reader{parsed: parsed}
	c := endpointConfig{
		path: read(r, parsed.FieldString, "path"), wsPath: read(r, parsed.FieldString, "ws_path"),
		wsWelcome: read(r, parsed.FieldString, "ws_welcome_message"), wsRateLimited: read(r, parsed.FieldString, "ws_rate_limit_message"),
		verbs:   read(r, parsed.FieldStringList, "allowed_verbs"),
		timeout: read(r, parsed.FieldDuration, "timeout"), readTimeout: read(r, parsed.FieldDuration, "read_timeout"),
		maxSize:   int64(read(r, parsed.FieldInt, "max_size")),
		unpack:    read(r, parsed.FieldBool, "decompress"),
		rateLimit: read(r, parsed.FieldString, "rate_limit"),
		address:   read(r, parsed.FieldString, "address"),
		certFile:  read(r, parsed.FieldString, "cert_file"), keyFile: read(r, parsed.FieldString, "key_file"),
		clientCA: read(r, parsed.FieldString, "client_ca_file"),
		status:   read(r, parsed.FieldInterpolatedString, "sync_response", "status"),
		headers:  read(r, parsed.FieldInterpolatedStringMap, "sync_response", "headers"),
		metadata: read(r, parsed.FieldMetadataFilter, "sync_response", "metadata_headers"),
	}
	if r.err == nil && parsed.Contains("login") {
		c.username, c.password = read(r, parsed.FieldString, "login", "username"), read(r, parsed.FieldString, "login", "password")
		c.bearer = read(r, parsed.FieldString, "login", "bearer_token")
	}
	if read(r, parsed.FieldBool, "cors", "enabled") {
		if c.corsOrigins = read(r, parsed.FieldStringList, "cors", "allowed_origins"); r.err == nil && len(c.corsOrigins) == 0 {
			r.err = errors.New("cors: must specify at least one allowed origin")
		}
	}
	switch {
	case r.err != nil:
	case len(c.verbs) == 0:
		r.err = errors.New("allowed_verbs: must specify at least one allowed verb")
	case c.clientCA != "" && (c.address == "" || c.certFile == ""):
		r.err = errors.New("client_ca_file: it needs an address with TLS: want address, cert_file and key_file, too; or client-ca-file in adapter.http")
	case c.maxSize <= 0:
		r.err = errors.New("max_size: want a number of bytes above 0")
	}
	return c, r.err
}

func (c *endpointConfig) hasLogin() bool {
	return c.username != "" || c.password != "" || c.bearer != ""
}

// forgetLogin removes the login that the endpoint has asked for, so that it does not become metadata of the message: receivers and
// stores would get it.
func (c *endpointConfig) forgetLogin(request *http.Request) {
	if c.hasLogin() {
		request.Header.Del("Authorization")
	}
}

// admits says whether a sender knows what it has to.
func (c *endpointConfig) admits(request *http.Request) bool {
	if !c.hasLogin() {
		return true
	}
	scheme, credentials, _ := strings.Cut(strings.ReplaceAll(request.Header.Get("Authorization"), "\t", " "), " ")
	credentials = strings.TrimSpace(credentials)
	switch strings.ToLower(scheme) { // RFC 9110, 11.1 and 11.4: a scheme has no case, and any number of spaces may follow it
	case "bearer":
		return c.bearer != "" && same(credentials, c.bearer)
	case "basic":
		decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(credentials, "="))
		return err == nil && c.username+c.password != "" && same(string(decoded), c.username+":"+c.password)
	}
	return false
}

// askForLogin answers a request that the endpoint does not admit, with a challenge for each scheme that it accepts.
func (c *endpointConfig) askForLogin(w http.ResponseWriter) {
	if c.username+c.password != "" {
		w.Header().Add("WWW-Authenticate", `Basic realm="understudy"`)
	}
	if c.bearer != "" {
		w.Header().Add("WWW-Authenticate", `Bearer realm="understudy"`)
	}
	http.Error(w, "Unauthorized", http.StatusUnauthorized)
}

func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }
