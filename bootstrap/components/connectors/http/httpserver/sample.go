package httpserver

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/plugins/component"
)

// headerLike matches the names that a sample request has as headers.
var headerLike = regexp.MustCompile(`^([A-Z][\w-]*-[\w-]+|(?i:(x|content|idempotency|webhook)-[\w-]+|soapaction|authorization|user-agent))$`)

// SampleRequest returns the message for a request with a body, and its Idempotency-Key. Of the values, the headers get the names that a
// real request would give them, and all others become metadata as they are. A signature is not verified.
func (c *Consumer) SampleRequest(body []byte, values map[string]string) (made *component.Message, key string, err error) {
	request := &http.Request{Method: c.config.verbs[0], URL: &url.URL{Path: c.config.path}, RemoteAddr: "127.0.0.1:0"}
	request.Header = http.Header{"Content-Length": {strconv.Itoa(len(body))}}
	for name, value := range values {
		request.URL.Path = strings.ReplaceAll(request.URL.Path, "{"+name+"}", value)
		if headerLike.MatchString(name) {
			request.Header.Set(name, value)
		}
	}
	if c.config.signature != nil {
		c.config.signature.Strip(request.Header)
	}
	body, was, err := c.config.charset.Convert(httpbody.Part{Content: body}, request.Header)
	if err != nil {
		return nil, "", fmt.Errorf("a node would refuse this request: %w", err)
	}
	meta := c.config.selection.describe(request)
	meta.describeTransport(request)
	for name, value := range values {
		if !headerLike.MatchString(name) {
			meta.values[name] = value
		}
	}
	meta.credentials = nil
	return withCharset(meta.message(httpbody.Part{Content: body}), was), request.Header.Get(c.config.idHeader()), nil
}

// VerifiesSignatures reports whether a real request needs a signature.
func (c *Consumer) VerifiesSignatures() bool { return c.config.signature != nil }
