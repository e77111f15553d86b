package httpclient

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// config is what a Client is made from.
type config struct {
	// url is the option as Benthos reads it, and address the same with escaping.
	url      *service.InterpolatedString
	address  urlTemplate
	verb     string
	headers  map[string]*service.InterpolatedString
	metadata *service.MetadataFilter
	// extract selects the headers of an answer that become metadata.
	extract *service.MetadataFilter
	// sign adds OAuth 1, basic and JWT credentials to a request.
	sign   func(fs.FS, *http.Request) error
	bearer string
	oauth2 oauth2Config
	tls    *tls.Config
	proxy  *url.URL
	http1  bool
	gzip   bool

	timeout time.Duration
	// retries is how often a request is repeated, after pauses that grow from retryPeriod to maxPause.
	retries               int
	retryPeriod, maxPause time.Duration
	followRedirects       bool
	// backoffOn, dropOn and successfulOn are status codes with a meaning of their own.
	backoffOn, dropOn, successfulOn []int
	rateLimit                       string
	dumpLevel                       string
	// multipart sends all parts of a message in one request; explicit are its parts if the file lists them.
	multipart bool
	explicit  []multipartField
	// polls is set for the input. Its requests have no content but the payload, which may be nil.
	polls   bool
	payload *service.InterpolatedString
}

// multipartField is a part of a request that the file describes.
type multipartField struct{ contentType, disposition, body *service.InterpolatedString }

// fields are the options that the producer, the service and the input have in common. The names are those of Benthos's HTTP components, so
// that files written for them work as they are.
func fields(verb string) []*service.ConfigField {
	common := []*service.ConfigField{
		service.NewInterpolatedStringField("url").Description("Where requests go."),
		service.NewStringField("verb").Default(verb),
		service.NewInterpolatedStringMapField("headers").Default(map[string]any{}),
		service.NewMetadataFilterField("metadata").Description("Metadata that becomes headers.").Optional(),
		service.NewMetadataFilterField("extract_headers").Description("Headers of the answer that become metadata, in lower case."),
		service.NewStringField("bearer_token").Description("Sent as Authorization: Bearer.").Default("").Secret(),
		oauth2Field(),
		service.NewTLSToggledField("tls"),
		service.NewStringField("proxy_url").Optional(),
		service.NewBoolField("disable_http2").Default(false),
		service.NewStringEnumField("compression", "none", "gzip").Description("Of what is sent.").Default("none"),
		service.NewDurationField("timeout").Description("For one request, with its answer.").Default("5s"),
		service.NewIntField("retries").Default(3),
		service.NewDurationField("retry_period").Default("1s"),
		service.NewDurationField("max_retry_backoff").Default("300s"),
		service.NewBoolField("follow_redirects").Default(true),
		service.NewIntListField("backoff_on").Default([]any{http.StatusTooManyRequests}),
		service.NewIntListField("drop_on").Default([]any{}),
		service.NewIntListField("successful_on").Default([]any{}),
		service.NewStringField("rate_limit").Optional(),
		service.NewStringEnumField("dump_request_log_level", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "").Default(""),
		service.NewBoolField("batch_as_multipart").Default(false),
	}
	return append(common, service.NewHTTPRequestAuthSignerFields()...)
}

func producerSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Stable().Fields(fields(http.MethodPost)...).Fields(
		service.NewBoolField("propagate_response").Description("The answer becomes that of the consumer.").Default(false),
		service.NewIntField("max_in_flight").Default(64),
		service.NewBatchPolicyField("batching"),
		service.NewObjectListField("multipart",
			service.NewInterpolatedStringField("content_type").Default(""),
			service.NewInterpolatedStringField("content_disposition").Default(""),
			service.NewInterpolatedStringField("body").Default(""),
		).Default([]any{}),
	)
}

func serviceSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Stable().Fields(fields(http.MethodPost)...).Fields(service.NewBoolField("parallel").Default(false))
}

// reader reads fields until one is wrong.
type reader struct {
	parsed *service.ParsedConfig
	err    error
}

func read[T any](r *reader, field func(path ...string) (T, error), path ...string) (value T) {
	if r.err == nil {
		value, r.err = field(path...)
	}
	return value
}

// readConfig reads the common options.
func readConfig(parsed *service.ParsedConfig) (config, error) {
	r := &reader{parsed: parsed}
	c := config{
		url:      read(r, parsed.FieldInterpolatedString, "url"),
		verb:     read(r, parsed.FieldString, "verb"),
		headers:  read(r, parsed.FieldInterpolatedStringMap, "headers"),
		metadata: read(r, parsed.FieldMetadataFilter, "metadata"),
		extract:  read(r, parsed.FieldMetadataFilter, "extract_headers"),
		bearer:   read(r, parsed.FieldString, "bearer_token"),
		oauth2:   readOAuth2(r),
		http1:    read(r, parsed.FieldBool, "disable_http2"),
		gzip:     read(r, parsed.FieldString, "compression") == "gzip",

		timeout:         read(r, parsed.FieldDuration, "timeout"),
		retries:         read(r, parsed.FieldInt, "retries"),
		retryPeriod:     read(r, parsed.FieldDuration, "retry_period"),
		maxPause:        read(r, parsed.FieldDuration, "max_retry_backoff"),
		followRedirects: read(r, parsed.FieldBool, "follow_redirects"),
		backoffOn:       read(r, parsed.FieldIntList, "backoff_on"),
		dropOn:          read(r, parsed.FieldIntList, "drop_on"),
		successfulOn:    read(r, parsed.FieldIntList, "successful_on"),
		dumpLevel:       read(r, parsed.FieldString, "dump_request_log_level"),
		multipart:       read(r, parsed.FieldBool, "batch_as_multipart"),
	}
	if r.err != nil {
		return c, r.err
	}
	if address, always := c.url.Static(); always {
		if _, err := parseURL(address); err != nil {
			return c, err
		}
	}
	var err error
	if c.address, err = parseURLTemplate(read(r, parsed.FieldString, "url")); err != nil {
		return c, err
	}
	if _, err := parseURL(c.oauth2.tokenURL); c.oauth2.enabled && err != nil {
		return c, errors.New("oauth2: token_url: want the address that gives out tokens, say https://login.example.com/token")
	}
	if parsed.Contains("rate_limit") {
		c.rateLimit = read(r, parsed.FieldString, "rate_limit")
	}
	if parsed.Contains("proxy_url") {
		if text := read(r, parsed.FieldString, "proxy_url"); text != "" {
			proxy, err := url.Parse(text)
			if err != nil || proxy.Host == "" {
				return c, errors.New("proxy_url: want the address of a proxy, say http://proxy:3128")
			}
			c.proxy = proxy
		}
	}
	var enabled bool
	if c.tls, enabled, err = parsed.FieldTLSToggled("tls"); err != nil {
		return c, fmt.Errorf("tls: %w", err)
	}
	if !enabled {
		c.tls = nil
	}
	if c.sign, err = parsed.HTTPRequestAuthSignerFromParsed(); err != nil {
		return c, err
	}
	return c, r.err
}

// readMultipart reads the parts that a file describes.
func readMultipart(parsed *service.ParsedConfig) (parts []multipartField, err error) {
	list, err := parsed.FieldObjectList("multipart")
	if err != nil {
		return nil, err
	}
	for _, one := range list {
		r := &reader{parsed: one}
		parts = append(parts, multipartField{
			contentType: read(r, one.FieldInterpolatedString, "content_type"),
			disposition: read(r, one.FieldInterpolatedString, "content_disposition"),
			body:        read(r, one.FieldInterpolatedString, "body"),
		})
		if r.err != nil {
			return nil, r.err
		}
	}
	return parts, nil
}
