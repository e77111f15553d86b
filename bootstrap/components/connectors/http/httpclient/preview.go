package httpclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Preview implements components.Previewer. The request has no login, which might need a server.
func (b *base) Preview(ctx context.Context, part *component.Message) (map[string]string, error) {
	client, parts := &Client{config: b.config, sign: func(*http.Request) error { return nil }}, []*component.Message{part}
	address, err := client.address.expand(ctx, parts)
	if err != nil {
		return nil, err
	}
	request, _, err := client.request(ctx, address, parts, delivery{})
	if err != nil {
		return nil, err
	}
	fields := map[string]string{"request": request.Method + " " + address.Redacted()}
	for name, values := range request.Header {
		if name != "Authorization" && name != "Accept-Encoding" {
			fields["header "+name] = strings.Join(values, ", ")
		}
	}
	return fields, nil
}

// HasVerdict implements components.Judge.
func (b *base) HasVerdict() bool { return b.config.verdict != nil }

// Judge implements components.Judge. The metadata of the mock are the headers and the status, which is 200 by default.
func (b *base) Judge(mock *service.Message) (string, error) {
	got := &answer{status: http.StatusOK, header: http.Header{}}
	got.body, _ = mock.AsBytes() // Benthos never returns an error
	err := mock.MetaWalk(func(name, value string) (err error) {
		if name != metaStatus {
			got.header.Set(name, value)
			return nil
		}
		got.status, err = strconv.Atoi(value)
		if err != nil || got.status < 200 || got.status > 999 {
			return fmt.Errorf("%s is %q: want a status such as 500", metaStatus, value)
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	client := &Client{config: b.config, shared: &Shared{}} // a Retry-After must not hold back a live step
	response := &http.Response{StatusCode: got.status, Status: fmt.Sprint(got.status, " ", http.StatusText(got.status)), Header: got.header}
	switch _, err := client.judge(&url.URL{}, &http.Request{}, response, got, nil); {
	case err == nil:
		return verdictDelivered, nil
	case component.IsContent(err):
		return verdictRefused, err
	default:
		return verdictTemporary, err
	}
}
