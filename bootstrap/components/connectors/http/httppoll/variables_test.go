package httppoll

import (
	"strings"
	"testing"
)

func TestUnknownVariablesAreRefused(t *testing.T) {
	t.Parallel()
	for options, want := range map[string]string{
		`url: 'URL?since=${! @postion }'`:                                   "url: a request has no @postion", //nolint:misspell // the typing error is the subject
		`url: 'URL?since=${! @position }&c=${! meta("cursor") }'`:           "url: a request has no @cursor",
		`url: 'URL', verb: POST, payload: '{"after": ${! @next.quote() }}'`: "payload: a request has no @next",
		`url: 'URL', headers: {X-Since: '${! "}" + @since }'}`:              "headers: a request has no @since",
		`url: 'URL?by=ann@example.com&p=${! @page.number(1) }&to=@me'`:      "",
		`url: 'URL?q=${! "owner:@me \"@you\" " + metadata("position") }'`:   "",
	} {
		_, err := build(strings.Replace(options, "URL", "http://127.0.0.1:1/", 1))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", options, err, want)
		}
	}
}
