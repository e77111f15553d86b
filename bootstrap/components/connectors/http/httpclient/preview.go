package httpclient

import (
	"context"
	"net/http"
	"strings"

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
