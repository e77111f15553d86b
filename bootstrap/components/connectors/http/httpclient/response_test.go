package httpclient

import (
	"net/http"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

func gzipped(t *testing.T, text string) string {
	t.Helper()
	packed, err := compressed([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return string(packed)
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
		got, err := pollerOn(t, to, "url: http://there\ntimeout: 1m")()
		if got != test.want && (err == nil || !strings.Contains(err.Error(), test.want) || test.coding != "" && !component.IsContent(err)) {
			t.Errorf("%s: %.20q, %v", name, got, err)
		}
		if err := deliver(t, senderOn(t, &Shared{}, to, "")); err != nil {
			t.Errorf("%s: a producer, which does not use the answer: %v", name, err)
		}
	}
}
