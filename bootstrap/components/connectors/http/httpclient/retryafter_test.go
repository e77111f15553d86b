package httpclient

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// senderOn returns a sender that has its state in shared, and sends all requests to a transport.
func senderOn(t *testing.T, shared *Shared, to http.RoundTripper, options string) *sender {
	t.Helper()
	made := openSender(t, ProducerDefinition(), shared, "url: http://there/orders\nretries: 0\n"+options)
	if made.http.Transport = to; made.tokens != nil {
		made.tokens.client.Transport.(*holdingTransport).next = to
	}
	return made
}

func deliver(t *testing.T, s *sender) error {
	t.Helper()
	return s.deliver(t, "", "x")
}

func TestFormsOfRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"7": 7 * time.Second, " 1.5 ": 1500 * time.Millisecond, "-1": 0, "": 0, "5m": 0, "NaN": 0, "99999999999999999999999": time.Hour,
		"Sun, 06 Nov 1994 08:50:37 GMT":  time.Minute,
		"Sunday, 06-Nov-94 08:50:37 GMT": time.Minute,
		"Sun Nov  6 08:50:37 1994":       time.Minute,
		"Sun, 6 Nov 1994 08:50:37 GMT":   time.Minute,
		"Sun, 06 Nov 1994 08:00:00 GMT":  0,
		"Fri, 31 Dec 9999 23:59:59 GMT":  time.Hour,
	} {
		if got := retryAfter(http.Header{"Retry-After": {value}, "Date": {"Sun, 06 Nov 1994 08:49:37 GMT"}}, time.Hour); got != want {
			t.Errorf("%q: %s, want %s", value, got, want)
		}
	}
}

// The pause reaches the engine, and holds for the client of a restarted workflow. A client inside of a fallback does not wait.
func TestRetryAfterOutlivesTheClient(t *testing.T) {
	for _, status := range []int{413, 429, 503} {
		synctest.Test(t, func(t *testing.T) {
			shared, to := &Shared{}, statuses([2]string{"Retry-After", "40"}, status, 200)
			if err := deliver(t, senderOn(t, shared, to, "")); ports.RetryAfter(err) != 40*time.Second || component.IsContent(err) {
				t.Errorf("%d: %v, to be repeated after %s", status, err, ports.RetryAfter(err))
			}
			nested := senderOn(t, shared, to, "")
			nested.failsOver = true
			if err := deliver(t, nested); err == nil || time.Since(to.start) > 0 {
				t.Errorf("%d: inside of a fallback: %v after %s", status, err, time.Since(to.start))
			}
			if err := deliver(t, senderOn(t, shared, to, "")); err != nil || len(to.seen) != 2 || to.seen[1].after != 40*time.Second {
				t.Errorf("%d: %v, %+v", status, err, to.seen)
			}
		})
	}
}

func TestRetryAfterOfTheTokenEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := statuses([2]string{"Retry-After", "40"}, 429)
		s := senderOn(t, &Shared{}, to, "oauth2: {enabled: true, client_key: k, client_secret: s, token_url: 'http://login/token'}")
		s.retries = 1
		if err := deliver(t, s); ports.RetryAfter(err) != 40*time.Second || len(to.seen) != 2 || to.seen[1].after != 40*time.Second {
			t.Errorf("%v, %+v", err, to.seen)
		}
	})
}

// pollerOn returns a function that returns the content of the next answer.
func pollerOn(t *testing.T, to http.RoundTripper, options string) func() (string, error) {
	t.Helper()
	made := openSender(t, PollerDefinition(), &Shared{}, "retries: 0\ndrop_empty_bodies: false\n"+options)
	made.http.Transport = to
	return func() (string, error) {
		ctx, _ := made.instance.Export(t.Context(), service.MessageBatch{service.NewMessage(nil)})
		delivery, err := made.instance.Component.(*Poller).Receive(ctx)
		if err != nil {
			return "", err
		}
		return string(delivery.Parts[0].Content), nil
	}
}

func TestRetryAfterOfAnInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := statuses([2]string{"Retry-After", "40"}, 503, 200)
		poll := pollerOn(t, to, "url: http://there/feed")
		for i := range 3 {
			if _, err := poll(); (err != nil) != (i == 0) || to.seen[i].after != time.Duration(i)*40*time.Second {
				t.Errorf("read %d: %v, %+v", i+1, err, to.seen[i])
			}
		}
	})
}

// server answers each request by a function.
type server func(*http.Request) (status int, header http.Header, body string)

// RoundTrip implements http.RoundTripper.
func (s server) RoundTrip(request *http.Request) (*http.Response, error) {
	status, header, body := s(request)
	return &http.Response{
		StatusCode: status, Status: http.StatusText(status), Header: header, Body: io.NopCloser(strings.NewReader(body)), ContentLength: -1,
		Request: request,
	}, nil
}
