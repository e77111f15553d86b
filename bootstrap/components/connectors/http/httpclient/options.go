package httpclient

import (
	"net/http"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpmeta"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/signature"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/itemkey"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The options have the names of Benthos's HTTP components, so that files written for them work as they are.

func textOption(name, doc string) component.Option {
	return component.Option{Name: name, Type: component.TypeString, Doc: doc}
}

func secretOption(name, doc string) component.Option {
	return component.Option{Name: name, Type: component.TypeString, Secret: true, Doc: doc}
}

func flagOption(name, doc string) component.Option {
	return component.Option{Name: name, Type: component.TypeBool, Default: "false", Doc: doc}
}

// toggledOption is an object that counts only if isEnabled.
func toggledOption(name, doc string, options ...component.Option) component.Option {
	enabled := component.Option{Name: "enabled", Type: component.TypeBool, Doc: "Whether this block applies. By default it does if it has a value."}
	return component.Option{Name: name, Type: component.TypeObject, Doc: doc, Options: slices.Insert(options, 0, enabled)}
}

// isEnabled reports whether a toggledOption applies. A block whose variables are all empty has no value.
func isEnabled(block *component.Config) bool {
	if block.Has("enabled") {
		return block.Bool("enabled")
	}
	return hasValue(block.Node())
}

func hasValue(node component.Node) bool {
	return node.Shape == component.ShapeScalar && node.Text != "" || slices.ContainsFunc(node.Items, hasValue)
}

// optionsWith returns the options that the producer, the service and the poller have in common, and more.
func optionsWith(verb string, more ...component.Option) []component.Option {
	return slices.Concat([]component.Option{
		{
			Name: "url", Type: component.TypeTemplate, Required: true, Address: true, Example: "https://example.com/orders",
			Doc: "The address, with [escaped values](http.md#values-in-the-url).",
		},
		{Name: "escape_url", Type: component.TypeBool, Default: "true", Doc: "With `false`, values can add segments and parameters."},
		{Name: "verb", Type: component.TypeTemplate, Default: verb, Doc: "The HTTP method."},
		{Name: "body_verbs", Type: component.TypeStrings, Doc: "The methods that have a body, in place of `get_body`."},
		{Name: "get_body", Type: component.TypeBool, Default: "false", Doc: "Whether GET and HEAD have the content as their body."},
		{Name: "headers", Type: component.TypeTemplates, Doc: "Request headers."},
		{
			Name: "detect_json", Type: component.TypeBool, Default: "true",
			Doc: "Without a `Content-Type`, send a JSON object or array as `application/json`, and other content as `application/octet-stream`.",
		},
		httpmeta.SendOption("metadata"),
		flagOption(credential.ForwardOption, "Whether `metadata` also selects the [credentials of the sender](http-logins.md#credentials-of-senders)."),
		httpbody.GzipOnlyOption(),
		httpmeta.Option("extract_headers", "The headers of the response that become metadata, in lower case. A producer needs `propagate_response` for it."),
		textOption("proxy_url", "The proxy. The default is that of HTTPS_PROXY, HTTP_PROXY and NO_PROXY."),
		flagOption("disable_http2", "Use only HTTP/1.1."),
		{Name: "compression", Type: component.TypeString, Choices: []string{"none", "gzip"}, Default: "none", Doc: "The compression of the request body."},
		{Name: "timeout", Type: component.TypeDuration, Default: "5s", Doc: "The limit for one request and its response."},
		{Name: "retries", Type: component.TypeInt, Default: "3", Doc: "How often a failed request is repeated."},
		{Name: "retry_period", Type: component.TypeDuration, Default: "1s", Doc: "The first pause between attempts. It doubles each time."},
		{Name: "max_retry_backoff", Type: component.TypeDuration, Default: "300s", Doc: "The longest pause."},
		{Name: "follow_redirects", Type: component.TypeBool, Default: "true", Doc: "Whether to follow redirects."},
		{Name: "backoff_on", Type: component.TypeInts, Default: "429", Doc: "The statuses that mean: retry later."},
		{Name: "drop_on", Type: component.TypeInts, Doc: "The statuses that mean: permanently refused."},
		{Name: "successful_on", Type: component.TypeInts, Doc: "The statuses that mean delivered, beside 2xx."},
		flagOption("any_status", "Every status that is not in `drop_on` means delivered."),
		{
			Name: "dump_request_log_level", Type: component.TypeString, Choices: []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", ""},
			Doc: "The level at which requests and responses are logged, without credentials.",
		},
		flagOption("batch_as_multipart", "Send all parts in one request. Otherwise each part has its own, and only refused parts are resent."),
	}, securityOptions(), more)
}

func securityOptions() []component.Option {
	file := func(name, doc string) component.Option {
		return component.Option{Name: name, Type: component.TypeFile, Doc: doc}
	}
	return []component.Option{
		secretOption("bearer_token", "A bearer token to send with each request."),
		toggledOption("basic_auth", "Basic authentication.", textOption("username", "The user."), secretOption("password", "The password.")),
		toggledOption("oauth2", "Login with client credentials, a service account or a [refresh token](http-logins.md#oauth-2-refresh-tokens). A 401 renews the token.",
			textOption("client_key", "The id of the client."), secretOption("client_secret", "The secret of the client."),
			textOption("token_url", "The address that issues tokens."),
			file("service_account_file", "The JSON key of a Google service account, in place of `client_key`, `client_secret` and `token_url`. It needs `scopes`."),
			component.Option{Name: "scopes", Type: component.TypeStrings, Doc: "The scopes to request."},
			component.Option{Name: "endpoint_params", Type: component.TypeAny, Doc: "More parameters for `token_url`, each with a list of values."}),
		toggledOption("oauth", "Login with OAuth 1.",
			textOption("consumer_key", "The id of the client."), secretOption("consumer_secret", "The secret of the client."),
			textOption("access_token", "The token."), secretOption("access_token_secret", "The secret of the token.")),
		toggledOption("jwt", "Login with a signed token.",
			file("private_key_file", "The key to sign with, as PEM."), textOption("signing_method", "RS256, RS384, RS512 or EdDSA."),
			component.Option{Name: "claims", Type: component.TypeAny, Doc: "The claims of the token."},
			component.Option{Name: "headers", Type: component.TypeAny, Doc: "More headers of the token."}),
		sessionOption(),
		toggledOption("tls", "Settings for TLS. Without them, the system's certificate authorities apply.",
			flagOption("skip_cert_verify", "Accept any certificate."), flagOption("enable_renegotiation", "Let the server renegotiate."),
			secretOption("root_cas", "The certificate authorities, as PEM."), file("root_cas_file", "A file with the certificate authorities."),
			component.Option{Name: "client_certs", Type: component.TypeObjects, Doc: "Client certificates.", Options: []component.Option{
				textOption("cert", "The certificate, as PEM."), secretOption("key", "Its key, as PEM."),
				file("cert_file", "A file with the certificate."), file("key_file", "A file with its key."),
				secretOption("password", "The password of an encrypted key."),
			}}),
	}
}

// The option of the producer for a refused batch, and its values. The host implements it, like batching.
const (
	IfRefusedOption = "if-refused"
	IfRefusedSplit  = "split"
	IfRefusedFail   = "fail"
)

// ProducerDefinition returns the producer. It does not declare RemovesDuplicates: not every receiver looks at the Idempotency-Key.
func ProducerDefinition() component.Definition {
	template := func(name, doc string) component.Option {
		return component.Option{Name: name, Type: component.TypeTemplate, Doc: doc}
	}
	definition := component.DefineProducer(component.Spec{
		Name: "http", Summary: "Sends each message as an HTTP request, with an Idempotency-Key.", RendersTemplates: true,
		Options: writerOptions(verdictOption(), ifUnsureOption(), signature.SignerOption(),
			component.Option{
				Name: IfRefusedOption, Type: component.TypeString, Choices: []string{IfRefusedSplit, IfRefusedFail}, Default: IfRefusedSplit,
				Doc: "With `batching`: whether a refused batch [is halved](http.md#bulk-requests), or fails as a whole.",
			},
			textOption(itemkey.Option, "An expression such as `this.sku`, by which a `verdict` [names the items](http.md#results-of-items) of a request."),
			flagOption("propagate_response", "Return the receiver's response as the consumer's response. The sender then waits for the producer."),
			component.Option{Name: "max_in_flight", Type: component.TypeInt, Default: "64", Doc: "How many messages may be sent at a time."},
			component.Option{Name: "multipart", Type: component.TypeObjects, Doc: "The parts of a form, in place of the content.", Options: []component.Option{
				template("content_type", "The Content-Type of the part."), template("content_disposition", "Its Content-Disposition."),
				template("body", "Its content."),
			}}),
	}, newProducer)
	definition.Traits = producerTraits
	return definition
}

// ServiceDefinition returns the service.
func ServiceDefinition() component.Definition {
	return component.DefineService(component.Spec{
		Name: "http", Summary: "Sends each part as an HTTP request, and replaces its content or one field with the response.", RendersTemplates: true,
		Options: append(writerOptions(verdictOption(), flagOption("parallel", "Send the parts of a message concurrently."),
			textOption(UntilOption, "The condition that ends the [wait for a job](http.md#waiting-for-a-job), such as `this.state == \"done\"`. "+
				"It reads the response as a `verdict` does, and needs an explicit `verb` or `reads-only: true`."),
			component.Option{
				Name: "every", Type: component.TypeDuration, Default: "5s", Min: "1ms",
				Doc: "With `until`: the pause between two requests. A longer `Retry-After` is observed.",
			},
			component.Option{
				Name: "within", Type: component.TypeDuration, Default: "1h", Min: "1ms",
				Doc: "With `until`: the time, from when the message reached the service, after which later messages stop waiting for it.",
			},
			component.Option{Name: "split_response", Type: component.TypeBool, Default: "true", Doc: "Make each part of a multipart response a part of the message."},
			flagOption("keep_content", "Keep the content if the response cannot have a body: for HEAD, and for the statuses 204, 205 and 304."),
			toggledOption("response_headers", "Make every header of the response metadata, as text.",
				textOption("prefix", "A prefix for the names."),
				component.Option{Name: "spellings", Type: component.TypeStrings, Doc: "Names of headers to use in place of the canonical ones."},
				component.Option{Name: "separator", Type: component.TypeString, Default: ", ", Doc: "What joins the values of a repeated header."})),
			serviceMeaningOptions()...),
	}, newService).Declaring(func(options *component.Config, _ component.Env) component.Declaration {
		return component.Declaration{ReadsOnly: readsOnly(options), SetsField: options.String(FieldOption) != ""}
	})
}

// PollerDefinition returns the consumer http_client. It declares no capability: the server gets no acknowledgement.
func PollerDefinition() component.Definition {
	options := optionsWith(http.MethodGet, component.Option{Name: "payload", Type: component.TypeTemplate, Doc: "The body of each request."},
		component.Option{Name: "drop_empty_bodies", Type: component.TypeBool, Default: "true", Doc: "An empty response produces no message."})
	getBody := &options[slices.IndexFunc(options, func(o component.Option) bool { return o.Name == "get_body" })]
	getBody.Default, getBody.Doc = "true", "Whether GET and HEAD have `payload` as their body." // a payload is explicit
	return component.DefineConsumer(component.Spec{
		Name: "http_client", Summary: "Polls a URL. Each response is a message.", RendersTemplates: true,
		Options: withoutAddresses(withoutFixedTimeout(options, "a response may take [2 minutes and more](http.md#slow-receivers)")),
	}, newPoller).Declaring(func(*component.Config, component.Env) component.Declaration {
		return component.Declaration{NoClaim: "a request removes nothing from the server"}
	})
}

// withoutAddresses is for a consumer, whose first request has no message to take values from.
func withoutAddresses(options []component.Option) []component.Option {
	for i := range options {
		options[i].Address = false
	}
	return options
}
