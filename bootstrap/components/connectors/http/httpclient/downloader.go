package httpclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Downloader requests a file of any size. It makes one attempt, and leaves validators and ranges to its caller. It is safe for concurrent use.
type Downloader struct {
	base
	// patience is the option timeout.
	patience time.Duration
}

// Download is a response with the status 2xx, 304 or 416.
type Download struct {
	Status int
	Header http.Header
	// URL is where the response has come from, after any redirect.
	URL *url.URL
	// Body has no content coding, and fails if it breaks off or stalls. The caller closes it.
	Body io.ReadCloser
	// Length is that of Body. It is -1 if the server states none, or has used a content coding.
	Length int64
}

// DownloaderOptions returns the options that NewDownloader reads.
func DownloaderOptions() []component.Option {
	shared := slices.DeleteFunc(optionsWith(http.MethodGet), func(o component.Option) bool {
		return !slices.Contains([]string{"headers", "proxy_url", "disable_http2"}, o.Name)
	})
	return slices.Concat([]component.Option{
		{
			Name: "url", Type: component.TypeTemplate, Required: true, Example: "https://example.com/export.csv",
			Doc: "The address. Its path and query can have expressions, such as `${! now().ts_format(\"2006-01-02\") }`.",
		},
		{Name: timeoutOption, Type: component.TypeDuration, Default: "2m", Min: "1ms", Doc: "The longest wait for a response, and for each further 4 KiB of it."},
	}, shared, securityOptions())
}

// NewDownloader reports errors as NewFetcher does.
func NewDownloader(options *component.Config, env component.Env) (*Downloader, error) {
	d := &Downloader{patience: options.Duration(timeoutOption)}
	if valid, err := d.initWith(DownloaderOptions(), options, env); !valid {
		return d, err
	}
	c := &d.config
	c.polls, c.wantsBody, c.streams, c.downloads, c.failsOver = true, true, true, true, true
	c.timeout = min(d.patience, loginTimeout) // a stop waits for the answer of a token endpoint
	c.retries, c.successfulOn = 0, []int{http.StatusNotModified, http.StatusRequestedRangeNotSatisfiable}
	c.headers = map[string]string{"Accept-Encoding": "identity"} // a server that compresses has no strong ETag and no ranges, as a rule
	for name, value := range options.Map("headers") {
		name = http.CanonicalHeaderKey(name)
		if slices.Contains([]string{"Range", "If-Range", "If-None-Match", "If-Modified-Since"}, name) {
			options.Errorf("headers", "the consumer makes its own conditions and ranges; remove %s", name)
		}
		c.headers[name] = value
	}
	if _, fixed := c.address.origin(); !fixed {
		options.Errorf("url", "want one whose scheme and host are no expressions, such as https://example.com/export.csv")
	}
	return d, nil
}

// Probe returns an open copy for a test, which the caller closes. It returns component.ErrNoConnectionTest for a login by a refresh token or
// a session, which could end the login of the master.
func (d *Downloader) Probe(ctx context.Context) (*Downloader, error) {
	if d.config.hasExclusiveLogin() {
		return nil, component.ErrNoConnectionTest
	}
	probe := &Downloader{base: base{config: d.config, shared: d.shared, log: d.log}, patience: d.patience}
	return probe, probe.Open(ctx)
}

// Address returns the option url with the present values of its expressions.
func (d *Downloader) Address(ctx context.Context) (*url.URL, error) {
	return d.config.address.expand(withoutMessage(ctx), []*component.Message{component.NewMessage(nil)})
}

// Get requests a result of Address, with these further headers. ctx bounds the life of the body.
func (d *Downloader) Get(ctx context.Context, address *url.URL, conditions http.Header) (*Download, error) {
	open, err := d.client()
	if err != nil {
		return nil, err
	}
	client, paced := *open, *open.http
	client.address, client.http = urlTemplate{{text: address.String()}}, &paced
	paced.Transport = downloadTransport{next: paced.Transport, conditions: conditions, limit: d.patience}
	paced.CheckRedirect = func(request *http.Request, before []*http.Request) error {
		if before[len(before)-1].URL.Scheme == "https" && request.URL.Scheme != "https" {
			return errors.New("the server redirects from https to http, where others could change the file")
		}
		if !isSameOrigin(address, request.URL) { // such as a signed link to a bucket; any other header may be a credential
			maps.DeleteFunc(request.Header, func(name string, _ []string) bool {
				return !slices.Contains([]string{"Accept", "Accept-Encoding", "User-Agent"}, name)
			})
		}
		return open.checkRedirect(request, before)
	}
	got, err := client.send(withoutMessage(ctx), []*component.Message{component.NewMessage(nil)}, delivery{})
	if err != nil {
		return nil, err
	}
	return &Download{Status: got.status, Header: got.header, URL: got.final, Body: got.stream, Length: got.length}, nil
}

// IsWithdrawn reports whether an error of Get means that the server no longer offers the file.
func IsWithdrawn(err error) bool {
	refusal, is := errors.AsType[*statusError](err)
	return is && slices.Contains([]int{http.StatusForbidden, http.StatusNotFound, http.StatusGone}, refusal.status)
}

// IsRefused reports whether an error of Get is an answer of the server that a repeat of the same request may always get.
func IsRefused(err error) bool {
	temporary := []int{
		http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	}
	refusal, is := errors.AsType[*statusError](err)
	return is && !slices.Contains(temporary, refusal.status) || errors.Is(err, errPage)
}

// pageBytes is how much of a download shows whether it is a web page.
const pageBytes = 4 << 10

// peek copies the beginning of the stream to the body. A failure is left for the reader of the stream.
func (got *answer) peek() {
	var head bytes.Buffer
	rest := io.Reader(got.stream)
	if _, err := io.CopyN(&head, rest, pageBytes); err != nil {
		rest = failedReader{err}
	}
	got.body, got.stream = head.Bytes(), readCloser{io.MultiReader(&head, rest), got.stream}
}

type failedReader struct{ err error }

// Read implements io.Reader.
func (r failedReader) Read([]byte) (int, error) { return 0, r.err }

// checkDownload reads the beginning of a stream. It returns the failure for a web page in place of a file, or nil.
func (c *Client) checkDownload(ctx context.Context, address *url.URL, request *http.Request, got *answer) error {
	got.peek()
	isPage := isWebPage(got.body) || isHTML(got) && firstByte(got.body) == '<'
	answersRange := got.status == http.StatusPartialContent || got.status == http.StatusRequestedRangeNotSatisfiable
	if !isPage || answersRange || asksForHTML(address, request) {
		return nil
	}
	page := got.body
	if c.sessionClient != nil {
		page = c.sessionClient.withoutTicket(ctx, page)
	}
	return fmt.Errorf("the server %w in place of the file: %s; check the login, or set the header Accept: text/html if the page is the file",
		errPage, beginning([]byte(withoutCredentials(page, request.Header))))
}

// withoutMessage returns a context in which templates are rendered for an empty message.
func withoutMessage(ctx context.Context) context.Context {
	return component.WithHost(ctx, emptyHost{component.HostFrom(ctx)})
}

type emptyHost struct{ component.Host }

// Render implements component.Host.
func (emptyHost) Render(template string, _ []*component.Message, n int) ([]string, error) {
	parsed, err := service.NewInterpolatedString(exact.Own.Template(template))
	if err != nil {
		return nil, err
	}
	text, err := parsed.TryString(service.NewMessage(nil))
	return slices.Repeat([]string{text}, n), err
}
