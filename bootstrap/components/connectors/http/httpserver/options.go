package httpserver

import (
	"context"
	"crypto/subtle"
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpmeta"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/signature"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The defaults of an endpoint. defaultTimeout is longer than a master waits for its last standby when that falls silent: until then it is
// unknown whether a message is safe. defaultMaxSize leaves room for the metadata in the 64 MiB that the mirror takes.
const (
	defaultTimeout     = "30s"
	defaultReadTimeout = "30s"
	defaultMaxSize     = 60 << 20
)

// KeyOption is the option by which the builder of a consumer keeps or drops the ids of its deliveries.
const KeyOption = "idempotency_key"

// SenderOption is the option from which the builder of a consumer reads the metadata that identifies a sender.
const SenderOption = "sender"

// endpointConfig is what an Endpoint is made from.
type endpointConfig struct {
	path, wsPath                                  string
	wsWelcome, wsRateLimited                      string
	verbs                                         []string
	timeout, readTimeout                          time.Duration
	maxSize                                       int64
	unpack, gzipOnly, splitsParts, answersOptions bool
	selection                                     selection
	username, password, bearer                    string
	// signature is nil if requests need none.
	signature *signature.Verifier
	charset   httpbody.Charset
	problems  problem.Reporter
	// access asks the rate limit, and returns how long to wait; nil without one.
	access                      func(ctx context.Context) (time.Duration, error)
	corsOrigins                 []string
	status                      string
	headers                     map[string]string
	metadata                    httpmeta.Filter
	address                     string
	certFile, keyFile, clientCA string
}

// consumerOptions have the names of Benthos's http_server, so that files written for it work as they are.
func consumerOptions() []component.Option {
	const text, file, object = component.TypeString, component.TypeFile, component.TypeObject
	return []component.Option{
		{Name: "address", Type: text, Doc: "An address to listen on in place of that of `adapter.http`. Several consumers may share it."},
		{Name: "path", Type: text, Default: "/post", Doc: "The URL path, or a [pattern](#routes) such as `/orders/{id}` or `/all/*`."},
		{Name: "ws_path", Type: text, Doc: "A WebSocket endpoint. Each text that it receives is a message, which is retried until it is done."},
		{Name: "ws_welcome_message", Type: text, Doc: "Sent to each new WebSocket."},
		{Name: "ws_rate_limit_message", Type: text, Doc: "Sent to a WebSocket that exceeds the rate limit."},
		{Name: "allowed_verbs", Type: component.TypeStrings, Default: http.MethodPost, Doc: "The accepted HTTP methods."},
		{Name: "answer_options", Type: component.TypeBool, Default: "false", Doc: "Answer OPTIONS with the accepted methods, without a message."},
		{Name: "multipart", Type: component.TypeBool, Default: "true", Doc: "Make each part of an [upload](#uploads) a part of the message."},
		selectionOption(),
		{
			Name: "repeated_names", Type: text, Choices: []string{"first", "all"}, Default: "all",
			Doc: "Which values of a repeated parameter or header become metadata. With `all`, neither a parameter nor a cookie replaces a header.",
		},
		{Name: KeyOption, Type: component.TypeBool, Default: "true", Doc: "Use the Idempotency-Key as the message id, unless the workflow has a `message-id`."},
		{Name: SenderOption, Type: component.TypeStrings, Doc: "The metadata that identifies [the sender of a repeat](#the-sender-of-a-repeat). By default the credentials, and all that the workflow reads."},
		{Name: "timeout", Type: component.TypeDuration, Default: defaultTimeout, Doc: "The longest time that a sender waits for the response."},
		{Name: "read_timeout", Type: component.TypeDuration, Default: defaultReadTimeout, Doc: "How long a sender may pause in the middle of a request."},
		{Name: "max_size", Type: component.TypeInt, Default: strconv.Itoa(defaultMaxSize), Doc: "The largest body in bytes, before and after decoding."},
		{Name: "decompress", Type: component.TypeBool, Default: "true", Doc: "Decode up to four layers of `gzip` and `deflate`."},
		httpbody.GzipOnlyOption(),
		{
			Name: CharsetOption, Type: text, Default: httpbody.CharsetDeclared,
			Doc: "The [encoding](#charset-of-a-request) from which text is converted to UTF-8: `declared`, a name such as `windows-1252`, or `keep`. " +
				"With `metadata.raw` the default is `keep`.",
		},
		signature.Option(),
		{Name: "cert_file", Type: file, Doc: "With `address`: the certificate for TLS."},
		{Name: "key_file", Type: file, Doc: "The key of the certificate."},
		{Name: "client_ca_file", Type: file, Doc: "With `address`: require a client certificate of these authorities."},
		{Name: "login", Type: object, Doc: "The credentials that senders need: a user with a password, a token, or both. They do not become metadata.", Options: []component.Option{
			{Name: "username", Type: text, Doc: "The user for basic authentication."},
			{Name: "password", Type: text, Secret: true, Doc: "The password of that user."},
			{Name: "bearer_token", Type: text, Secret: true, Doc: "A bearer token."},
		}},
		{Name: "cors", Type: object, Doc: "With `address`: cross-origin requests.", Options: []component.Option{
			{Name: "enabled", Type: component.TypeBool, Default: "false", Doc: "Send the CORS headers."},
			{Name: "allowed_origins", Type: component.TypeStrings, Doc: "The origins that may send."},
		}},
		{Name: "sync_response", Type: object, Doc: "The response that has the workflow's reply.", Options: []component.Option{
			{Name: "status", Type: component.TypeTemplate, Default: "200", Doc: "The status code."},
			{Name: "headers", Type: component.TypeTemplates, Default: "Content-Type: application/octet-stream", Doc: "The headers."},
			httpmeta.SendOption("metadata_headers"),
		}},
	}
}

func readEndpoint(options *component.Config) endpointConfig {
	login, cors, response := options.Object("login"), options.Object("cors"), options.Object("sync_response")
	c := endpointConfig{
		path: options.String("path"), wsPath: options.String("ws_path"),
		wsWelcome: options.String("ws_welcome_message"), wsRateLimited: options.String("ws_rate_limit_message"),
		verbs: options.Strings("allowed_verbs"), timeout: options.Duration("timeout"), readTimeout: options.Duration("read_timeout"),
		maxSize: int64(options.Int("max_size")), unpack: options.Bool("decompress"), gzipOnly: options.Bool("gzip_only"), address: options.String("address"),
		splitsParts: options.Bool("multipart"), answersOptions: options.Bool("answer_options"), selection: readSelection(options.Object("metadata")),
		certFile: options.Path("cert_file"), keyFile: options.Path("key_file"), clientCA: options.Path("client_ca_file"),
		username: login.String("username"), password: login.String("password"), bearer: login.String("bearer_token"),
		status: response.String("status"), headers: response.Map("headers"), metadata: httpmeta.ReadSend(response.Object("metadata_headers")),
	}
	c.selection.allValues = options.String("repeated_names") == "all"
	c.readSignature(options)
	charset := options.String(CharsetOption)
	if c.selection.raw && !options.Has(CharsetOption) { // the workflow gets the Content-Type as it was sent, and applies its charset itself
		charset = httpbody.CharsetKeep
	}
	var err error
	if c.charset, err = httpbody.NewCharset(charset); err != nil {
		options.Errorf(CharsetOption, "want declared, keep or an encoding: %v", err)
	}
	if cors.Bool("enabled") {
		if c.corsOrigins = cors.Strings("allowed_origins"); len(c.corsOrigins) == 0 {
			options.Errorf("cors", "must specify at least one allowed origin")
		}
	}
	if len(c.verbs) == 0 {
		options.Errorf("allowed_verbs", "must specify at least one allowed verb")
	}
	if c.clientCA != "" && (c.address == "" || c.certFile == "") {
		options.Errorf("client_ca_file", "it needs an address with TLS: want address, cert_file and key_file, too; or client-ca-file in adapter.http")
	}
	if c.maxSize <= 0 {
		options.Errorf("max_size", "want a number of bytes above 0")
	}
	return c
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

// admits reports whether a request has the required credentials.
func (c *endpointConfig) admits(request *http.Request) bool {
	if !c.hasLogin() {
		return true
	}
	scheme, credentials := authorization(request)
	switch scheme {
	case "bearer":
		return c.bearer != "" && same(credentials, c.bearer)
	case "basic":
		decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(credentials, "="))
		return err == nil && c.username+c.password != "" && same(string(decoded), c.username+":"+c.password)
	}
	return false
}

// authorization returns the parts of that header. A scheme has no case, and any number of spaces may follow it (RFC 9110, 11.1 and 11.4).
func authorization(request *http.Request) (scheme, credentials string) {
	scheme, credentials, _ = strings.Cut(strings.ReplaceAll(request.Header.Get("Authorization"), "\t", " "), " ")
	return strings.ToLower(scheme), strings.TrimSpace(credentials)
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
