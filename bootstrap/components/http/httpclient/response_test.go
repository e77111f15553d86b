package httpclient

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func gzipped(t *testing.T, text string) string {
	t.Helper()
	packed, err := compressed([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return string(packed)
}

func firstContent(t *testing.T, input service.BatchInput) (string, error) {
	t.Helper()
	messages, _, err := input.ReadBatch(t.Context())
	if err != nil {
		return "", err
	}
	content, err := messages[0].AsBytes()
	return string(content), err
}

func TestAnswersAreDecodedOrRefused(t *testing.T) {
	tests := map[string]struct{ coding, contentType, body, want string }{
		"stacked":        {"gzip, x-gzip", "", gzipped(t, gzipped(t, "hello")), "hello"},
		"zlib":           {"deflate", "", "x\x9c\xcbH\xcd\xc9\xc9\x07\x00\x06,\x02\x15", "hello"},
		"raw deflate":    {"deflate", "", "\xcbH\xcd\xc9\xc9\x07\x00", "hello"},
		"unknown":        {"br", "", "x", `unsupported Content-Encoding "br"`},
		"corrupt":        {"gzip", "", gzipped(t, "hello")[:15], "does not match its Content-Encoding"},
		"too long":       {"gzip", "", strings.Repeat(gzipped(t, strings.Repeat("x", 1<<20)), 65), "longer than 64 MiB"},
		"wrong boundary": {"", "multipart/mixed; boundary=a", "--b\r\n\r\nhello\r\n--b--\r\n", "lacks the closing boundary"},
	}
	for name, test := range tests {
		to := server(func(*http.Request) (int, http.Header, string) {
			return 200, http.Header{"Content-Encoding": {test.coding}, "Content-Type": {test.contentType}}, test.body
		})
		got, err := firstContent(t, inputOn(t, to, "url: http://there\ntimeout: 1m"))
		if got != test.want && (err == nil || !strings.Contains(err.Error(), test.want) || test.coding != "" && !ports.IsContent(err)) {
			t.Errorf("%s: %.20q, %v", name, got, err)
		}
		if err := deliver(t, senderOn(t, &Shared{}, to, "")); err != nil {
			t.Errorf("%s: a producer, which does not use the answer: %v", name, err)
		}
	}
}

// The next request reads the previous message. Empty answers are left out.
func TestInputPaginates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked []string
		input := inputOn(t, server(func(r *http.Request) (int, http.Header, string) {
			asked = append(asked, r.Method+" "+r.URL.RawQuery+r.Header.Get("Content-Type")+keyOf(r.Header))
			return 200, nil, []string{`{"next":"a&b"}`, "", "last"}[len(asked)-1]
		}), `url: 'http://there/?n=1${! ("&after=" + this.next) | "" }'`)
		for _, want := range []string{`{"next":"a&b"}`, "last"} {
			if got, err := firstContent(t, input); got != want || err != nil {
				t.Errorf("%q, %v", got, err)
			}
		}
		if !slices.Equal(asked, []string{"GET n=1", "GET n=1&after=a%26b", "GET n=1&after=a%26b"}) {
			t.Errorf("%q", asked)
		}
	})
}

func TestInputStreams(t *testing.T) {
	for reconnect, end := range map[string]error{"true": service.ErrNotConnected, "false": service.ErrEndOfInput} {
		synctest.Test(t, func(t *testing.T) {
			input := inputOn(t, server(func(*http.Request) (int, http.Header, string) {
				return 200, http.Header{"Content-Encoding": {"gzip"}}, gzipped(t, "a\n\nb\n")
			}), "url: http://there\nstream: {enabled: true, reconnect: "+reconnect+"}")
			if err := input.Connect(t.Context()); err != nil {
				t.Fatal(err)
			}
			for _, want := range []string{"a", "b"} {
				if got, err := firstContent(t, input); got != want || err != nil {
					t.Errorf("%q, %v", got, err)
				}
			}
			if _, err := firstContent(t, input); !errors.Is(err, end) {
				t.Errorf("at the end: %v", err)
			}
			if err := input.Close(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}
