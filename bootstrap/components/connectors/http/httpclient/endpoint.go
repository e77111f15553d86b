package httpclient

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Endpoint calls an API that a component needs for its own work, such as a schema registry. It has the logins and the TLS settings of the
// other clients. It makes one attempt, and leaves the meaning of a status to its caller. It is safe for concurrent use.
type Endpoint struct {
	base
	server *url.URL
}

// Reply is the response to a request of an Endpoint.
type Reply struct {
	Status int
	Body   []byte
	// Summary describes the request and its response for an error, without credentials.
	Summary string
}

// maxReply is the size of the largest response that an Endpoint reads.
const maxReply = 8 << 20

// EndpointOptions returns the options that NewEndpoint reads beside the address.
func EndpointOptions() []component.Option {
	shared := []string{"bearer_token", "basic_auth", "oauth2", "tls", "proxy_url", "timeout"}
	options := slices.DeleteFunc(optionsWith(http.MethodGet), func(o component.Option) bool { return !slices.Contains(shared, o.Name) })
	return append(options, component.Option{Name: "headers", Type: component.TypeMap, Doc: "Request headers."})
}

// NewEndpoint returns a client for the address in the named option. It reports errors as NewFetcher does.
func NewEndpoint(options *component.Config, env component.Env, addressOption string) (*Endpoint, error) {
	e, own, node := &Endpoint{}, EndpointOptions(), options.Node()
	var err error
	if e.server, err = parseURL(options.String(addressOption)); err != nil {
		options.Errorf(addressOption, wantURL)
		return e, nil //nolint:nilerr // the options have the error
	}
	node.Items = nil
	for _, item := range options.Node().Items {
		if item.Key == addressOption {
			item.Key = "url"
		} else if !slices.ContainsFunc(own, func(o component.Option) bool { return o.Name == item.Key }) {
			continue
		}
		node.Items = append(node.Items, item)
	}
	complete := component.Parse(optionsWith(http.MethodGet), node, env.Dir) // the other options of a client keep their defaults
	if complete.Err() != nil {
		return e, cmp.Or(options.Err(), complete.Err())
	}
	err = e.init(complete, env)
	return e, cmp.Or(complete.Err(), err)
}

// Probe returns an open copy for a connection test, which the caller closes. It returns component.ErrNoConnectionTest for a login by a
// refresh token, which could end the login of the master.
func (e *Endpoint) Probe(ctx context.Context) (*Endpoint, error) {
	if e.config.oauth2.enabled && e.config.oauth2.refreshes() {
		return nil, component.ErrNoConnectionTest
	}
	probe := &Endpoint{base: base{config: e.config, shared: e.shared, log: e.log}, server: e.server}
	return probe, probe.Open(ctx)
}

// Call sends a request to a path below the address. path is escaped already. body may be nil.
func (e *Endpoint) Call(ctx context.Context, method, path string, header http.Header, body []byte) (Reply, error) {
	client, err := e.client()
	if err != nil {
		return Reply{}, err
	}
	address := *e.server
	path, query, _ := strings.Cut(path, "?")
	address.RawPath = strings.TrimSuffix(address.EscapedPath(), "/") + path
	if address.Path, err = url.PathUnescape(address.RawPath); err != nil {
		return Reply{}, err
	}
	address.RawQuery = strings.Trim(address.RawQuery+"&"+query, "&")
	limited := ctx
	if client.timeout > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, client.timeout)
		defer cancel()
	}
	place := method + " " + plainURL(&address)
	reply, err := e.exchange(limited, client, method, &address, header, body)
	if inner, is := errors.AsType[*url.Error](err); is {
		err = inner.Err // the text around it has the URL with its query
	}
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("no answer within %s (timeout)", client.timeout)
	}
	if err != nil {
		return Reply{}, e.shared.hide(fmt.Errorf("%s: %w", place, err))
	}
	reply.Summary = place + ": " + reply.Summary
	return reply, nil
}

func (e *Endpoint) exchange(ctx context.Context, client *Client, method string, address *url.URL, header http.Header, body []byte) (Reply, error) {
	request, err := http.NewRequestWithContext(ctx, method, address.String(), bytes.NewReader(body))
	if err != nil {
		return Reply{}, err
	}
	request.Header = header.Clone()
	for name, value := range client.headers {
		request.Header.Set(name, value)
	}
	if password, has := address.User.Password(); has { // net/http would add it to a copy, and the summary could quote it
		request.SetBasicAuth(address.User.Username(), password)
	}
	if err := client.login(request); err != nil {
		return Reply{}, err
	}
	confined := *client.http
	confined.CheckRedirect = func(next *http.Request, before []*http.Request) error {
		if !isSameOrigin(e.server, next.URL) { // any header may be a credential
			return http.ErrUseLastResponse
		}
		return client.checkRedirect(next, before)
	}
	response, err := confined.Do(request)
	if err != nil {
		return Reply{}, err
	}
	defer func() { _ = response.Body.Close() }()
	client.noteRefusedLogin(request, response.StatusCode)
	reply := Reply{Status: response.StatusCode, Summary: "the server answers " + response.Status}
	if reply.Body, err = io.ReadAll(io.LimitReader(response.Body, maxReply+1)); err != nil {
		return Reply{}, fmt.Errorf("the answer breaks off: %w", err)
	}
	if len(reply.Body) > maxReply {
		return Reply{}, fmt.Errorf("the answer is longer than %d MiB", maxReply>>20)
	}
	if len(reply.Body) > 0 {
		reply.Summary += ": " + beginning([]byte(withoutCredentials(reply.Body, request.Header)))
	}
	return reply, nil
}
