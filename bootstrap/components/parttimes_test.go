package components_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/plugins/component"
)

// When the time of a produce ends in the middle of a message, what the receiver has already is not sent again.
func TestPartsDeliveredInTime(t *testing.T) {
	made := factory(t, components.Options{Resources: parse(t, "rate_limit_resources: [{label: often, local: {count: 1000000, interval: 1s}}]")})
	for name, text := range map[string]string{
		"behind a rate limit": "http_client: {url: 'URL', rate_limit: often}",
		"in a broker":         "broker: {pattern: greedy, outputs: [{http_client: {url: 'URL'}}]}",
	} {
		t.Run(name, func(t *testing.T) {
			ctx, timeIsOver := context.WithCancel(t.Context())
			receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); string(body) == "second" {
					timeIsOver()
					<-r.Context().Done()
				}
			}))
			defer receiver.Close()
			output := producer(t, made, strings.Replace(text, "URL", receiver.URL, 1))
			must(t, output.Open(t.Context()))
			err := output.Produce(ctx, batch("first", "second", "third"))
			refused, named := errors.AsType[*component.PartErrors](err)
			if !named || len(refused.Failed) != 2 || refused.Failed[0] != nil {
				t.Errorf("%v, want failures of the second and the third part", err)
			}
			must(t, output.Close(within(t)))
		})
	}
}

// Of outputs that get a message in turn those after the first failure have no part of it, whatever the one that failed has.
func TestPartsOfOutputsInTurn(t *testing.T) {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) == "bad" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer receiver.Close()
	output := producer(t, factory(t, components.Options{}),
		strings.Replace("broker: {pattern: fan_out_sequential_fail_fast, outputs: [{http_client: {url: 'URL', retries: 0}}, {drop: {}}]}", "URL", receiver.URL, 1))
	must(t, output.Open(t.Context()))
	err := output.Produce(within(t), batch("good", "bad"))
	if _, named := errors.AsType[*component.PartErrors](err); err == nil || named {
		t.Errorf("%v, want the failure of the whole message", err)
	}
	must(t, output.Close(within(t)))
}
