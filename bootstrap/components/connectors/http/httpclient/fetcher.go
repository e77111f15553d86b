package httpclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Fetcher sends the requests of a consumer that reads pages. All of them go to the server that url names, because any header may be a
// credential. The Host of a call must render the templates for one empty part. It is safe for concurrent use.
type Fetcher struct {
	base
	server *url.URL
	quota  quota
}

// Page is the response to a request of a Fetcher.
type Page struct {
	// URL is where the response has come from, after any redirect.
	URL    *url.URL
	Header http.Header
	Body   []byte
	// NoContent is set if the status, such as 204, states that there is no body.
	NoContent bool
	// Date is the time of the server, or zero.
	Date time.Time
}

// FetcherOptions returns the options that NewFetcher reads.
func FetcherOptions() []component.Option {
	shared := []string{
		"url", "verb", "headers", "proxy_url", "disable_http2", "timeout", "retries", "retry_period", "max_retry_backoff", "dump_request_log_level",
		"detect_json",
	}
	options := slices.DeleteFunc(optionsWith(http.MethodGet), func(o component.Option) bool { return !slices.Contains(shared, o.Name) })
	options[slices.IndexFunc(options, func(o component.Option) bool { return o.Name == "timeout" })].Default = "30s"
	own := []component.Option{
		{Name: "payload", Type: component.TypeTemplate, Doc: "The body of each request."},
		textOption("verdict", "A mapping that [judges each response](#after-a-failure): `temporary` or `refused` for an error. Without a result, the status decides."),
		{
			Name: "empty-parameters", Type: component.TypeString, Default: "omit", Choices: []string{"send", "omit"},
			Doc: "What happens to a parameter of `url` whose expression is empty, such as `@page` in the first request.",
		},
	}
	return slices.Concat(withoutAddresses(options), own, securityOptions())
}

// NewFetcher reports the errors of the options to them. It returns another error if the certificates cannot be read.
func NewFetcher(options *component.Config, env component.Env) (*Fetcher, error) {
	f := &Fetcher{}
	if valid, err := f.initWith(FetcherOptions(), options, env); !valid {
		return f, err
	}
	f.config.polls, f.config.wantsBody, f.config.getBody = true, true, true
	f.config.payload, f.config.timeout = options.String("payload"), options.Duration("timeout")
	f.config.verdict, f.config.pages = readVerdict(options), newPageWatch(&f.base, env)
	f.config.tidyQuery = queryTidier(f.config.address, options.String("empty-parameters") == "omit")
	f.quota.longest = longestQuotaWait
	if options.Has("max_retry_backoff") {
		f.quota.longest = f.config.maxPause
	}
	f.config.headers = map[string]string{"Accept": "application/json"}
	for name, value := range options.Map("headers") {
		f.config.headers[http.CanonicalHeaderKey(name)] = value
	}
	var fixed bool
	if f.server, fixed = f.config.address.origin(); !fixed {
		options.Errorf("url", "want one whose scheme and host are no expressions, such as https://example.com/tickets?since=${! @position }")
	}
	return f, nil
}

// Templates returns the sources of all templates of a request.
func (f *Fetcher) Templates() []string {
	return slices.AppendSeq([]string{f.config.url, f.config.payload}, maps.Values(f.config.headers))
}

// Fetch requests the option url, or a link if that is not nil. It waits while the quota of the server is used up. A content error means
// that the same request would fail again.
func (f *Fetcher) Fetch(ctx context.Context, link *url.URL) (*Page, error) {
	open, err := f.client()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	for attempt := 1; ; attempt++ {
		if err := f.quota.wait(ctx, f.log); err != nil {
			return nil, err
		}
		page, err := f.fetch(ctx, *open, link)
		if !errors.Is(err, ErrQuota) || attempt >= quotaAttempts && time.Since(began) >= quotaPatience {
			return page, err
		}
	}
}

// Try requests the option url once, and need not be open. It returns component.ErrNoConnectionTest for a login by a refresh token or a session,
// which could end the login of the master.
func (f *Fetcher) Try(ctx context.Context) (*Page, error) {
	if f.config.hasExclusiveLogin() {
		return nil, component.ErrNoConnectionTest
	}
	client, err := newClient(f.config, f.shared, f.log)
	if err != nil {
		return nil, err
	}
	defer client.close()
	client.retries, client.failsOver, client.pages = 0, true, nil
	return f.fetch(ctx, *client, nil)
}

// fetch changes its copy of the client.
func (f *Fetcher) fetch(ctx context.Context, client Client, link *url.URL) (*Page, error) {
	if link != nil {
		if err := f.CheckLink(link); err != nil {
			return nil, err
		}
		withLogin := *link
		withLogin.User = f.server.User
		client.address, client.tidyQuery = urlTemplate{{text: withLogin.String()}}, nil
	}
	confined := *client.http
	confined.CheckRedirect = func(request *http.Request, before []*http.Request) error {
		if !isSameOrigin(f.server, request.URL) {
			return http.ErrUseLastResponse
		}
		return client.checkRedirect(request, before)
	}
	// A refusal because of the quota ends the attempts of the client, so that it uses up none of the retries.
	refused, refuse := context.WithCancelCause(ctx)
	defer refuse(nil)
	confined.Transport = quotaTransport{next: confined.Transport, quota: &f.quota, refuse: refuse}
	client.http = &confined
	client.onRefusal = func(response *http.Response, content []byte) {
		if refused.Err() == nil && f.quota.guess(response.StatusCode, content, f.config.retryPeriod, f.config.maxPause) {
			refuse(fmt.Errorf("%w: the server answers %s", ErrQuota, response.Status))
		}
	}
	got, err := client.send(ctx, []*component.Message{component.NewMessage(nil)}, delivery{leave: refused})
	if cause := context.Cause(refused); err != nil && errors.Is(cause, ErrQuota) {
		return nil, fmt.Errorf("%s: %w", f.server.Host, cause)
	}
	if status, is := errors.AsType[*statusError](err); is && (status.status == http.StatusNotFound || status.status == http.StatusGone) {
		err = component.Content(err) // as for a cursor that has expired
	}
	if err != nil {
		return nil, err
	}
	f.quota.guessed.Store(0)
	f.shared.holds.note(got.address, got.header, f.config.maxPause) // a server may set the pace with any status
	page := &Page{URL: got.final, Header: got.header, Body: got.body, NoContent: got.bodyless}
	page.Date, _ = parseDate(got.header.Get("Date")) // zero without the header
	return page, nil
}

// CheckLink returns an error if Fetch would refuse a link.
func (f *Fetcher) CheckLink(link *url.URL) error {
	if isSameOrigin(f.server, link) {
		return nil
	}
	return fmt.Errorf("the next page is on another server, %s://%s, which must not get the credentials for %s://%s; "+
		"use that server in url, or read a cursor with next-page", link.Scheme, link.Host, f.server.Scheme, f.server.Host)
}
