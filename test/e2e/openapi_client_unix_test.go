//go:build unix

package e2e_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"
)

// describedClient has kin-openapi validate each request and response against the description that a node serves.
type describedClient struct {
	t    *testing.T
	http http.Client
	// url and token are those of the next request.
	url, token  string
	description *openapi3.T
	router      routers.Router
	succeeded   map[*openapi3.Operation]bool
}

func newDescribedClient(t *testing.T, transport http.RoundTripper, url string) *describedClient {
	t.Helper()
	jar, err := cookiejar.New(nil)
	check(t, err)
	c := &describedClient{t: t, url: url, succeeded: map[*openapi3.Operation]bool{}, http: http.Client{
		Transport: transport, Jar: jar, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	c.description, err = openapi3.NewLoader().LoadFromData(c.roundTrip("GET /openapi.json").body)
	check(t, err)
	check(t, c.description.Validate(t.Context()))
	for _, object := range c.description.Components.Schemas { // clients must allow for new fields, but this version has to describe its own
		object.Value.WithoutAdditionalProperties()
	}
	c.description.Servers = nil // any node
	c.router, err = gorillamux.NewRouter(c.description)
	check(t, err)
	return c
}

// request parses a line with a method, a path and a body.
func (c *describedClient) request(line string) *http.Request {
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	request, err := http.NewRequestWithContext(within(c.t), method, c.url+path, strings.NewReader(body))
	check(c.t, err)
	request.Header.Set("Content-Type", "application/json")
	if strings.HasPrefix(path, "/worker") {
		request.Header.Set("Content-Type", "application/x-protobuf")
	}
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	return request
}

type describedResponse struct {
	status int
	header http.Header
	body   []byte
}

func (c *describedClient) roundTrip(line string) describedResponse {
	response, err := c.http.Do(c.request(line))
	check(c.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(c.t, err)
	return describedResponse{response.StatusCode, response.Header, body}
}

// validate checks a response and, if that is a success, its request.
func (c *describedClient) validate(line string, response describedResponse) error {
	request := c.request(line)
	route, parameters, err := c.router.FindRoute(request)
	if err != nil {
		return err
	}
	options := &openapi3filter.Options{IncludeResponseStatus: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc}
	input := &openapi3filter.RequestValidationInput{Request: request, PathParams: parameters, Route: route, Options: options}
	err = openapi3filter.ValidateResponse(c.t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: input, Status: response.status, Header: response.header, Body: io.NopCloser(bytes.NewReader(response.body)), Options: options,
	})
	if err != nil || route.Operation.Responses.Value(fmt.Sprint(response.status)) == nil {
		return err
	}
	c.succeeded[route.Operation] = true
	for name := range request.URL.Query() {
		if route.Operation.Parameters.GetByInAndName("query", name) == nil {
			return fmt.Errorf("the parameter %s is not described", name)
		}
	}
	return openapi3filter.ValidateRequest(c.t.Context(), input)
}

func (c *describedClient) send(line string) describedResponse {
	c.t.Helper()
	response := c.roundTrip(line)
	if err := c.validate(line, response); err != nil {
		c.t.Fatalf("%s: %d: %.2000s", line, response.status, err)
	}
	return response
}

func (c *describedClient) expect(status int, lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		if response := c.send(line); response.status != status {
			c.t.Errorf("%s: %d %s; want %d", line, response.status, response.body, status)
		}
	}
}

// await repeats a request until its response matches a pattern, and returns the pattern's last group.
func (c *describedClient) await(line, pattern string) (group string) {
	c.t.Helper()
	eventually(c.t, line+" has "+pattern, func() error {
		body := string(c.send(line).body)
		match := regexp.MustCompile(pattern).FindStringSubmatch(body)
		if match == nil {
			return fmt.Errorf("it has %s", body)
		}
		group = match[len(match)-1]
		return nil
	})
	return group
}

// operations yields each operation with its method and path.
func (c *describedClient) operations(yield func(string, *openapi3.Operation) bool) {
	for path, item := range c.description.Paths.Map() {
		for method, operation := range item.Operations() {
			if !yield(method+" "+path, operation) {
				return
			}
		}
	}
}
