package httpclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	_ "github.com/understudy-ha/understudy/bootstrap/components/formats/xml" // adds the method xpath
	"github.com/understudy-ha/understudy/plugins/component"
)

// respond serves one response, and returns the options of a component with a verdict on it.
func respond(t *testing.T, mapping string, status int, body string) (options string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Result", "refused")
		if body == "cut off" {
			w.Header().Set("Content-Length", "100")
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	return fmt.Sprintf("url: %s\nretries: 0\nbearer_token: HIDDEN\nverdict: %q", server.URL, mapping)
}

func TestVerdict(t *testing.T) {
	const onError, permanent, temporary = `if this.error != null { "refused: " + this.error }`, true, false
	for name, test := range map[string]struct {
		mapping   string
		status    int
		body      string
		state     ports.WriteState
		permanent bool
		text      string
	}{
		"no result":                  {onError, 200, `{}`, ports.Accepted, temporary, ""},
		"no result, failure":         {onError, 500, `{}`, ports.InDoubt, temporary, "500"},
		"the body is not the result": {`if false { "refused" }`, 500, "delivered", ports.InDoubt, temporary, "500"},
		"error inside a 200":         {onError, 200, "\ufeff" + `{"error": "no token HIDDEN"}`, ports.NotSent, permanent, `refused: "no token ***"`},
		"fault":                      {onError, 500, `{"error": "no"}`, ports.NotSent, permanent, "refused"},
		"by header":                  {`@"x-result"`, 204, "", ports.NotSent, permanent, "refused"},
		"refused by a proxy":         {`"refused"`, 504, "", ports.InDoubt, permanent, "refused"},
		"refused conflict":           {`"refused"`, 409, "", ports.InDoubt, permanent, "refused"},
		"temporary inside a 200":     {`"temporary"`, 200, "busy", ports.InDoubt, temporary, `temporary: "busy"`},
		"temporary 400":              {`"temporary"`, 400, "", ports.NotSent, temporary, "temporary"},
		"known order":                {`if @http_status_code == 409 { "delivered" }`, 409, "", ports.Accepted, temporary, ""},
		"outage is not delivered":    {`"delivered"`, 503, "", ports.InDoubt, temporary, "successful_on"},
		"end of a long body":         {`if content().has_suffix("no") { "refused" }`, 200, strings.Repeat(" ", 2*maxUnused) + "no", ports.NotSent, permanent, "refused"},
		"mapping fails":              {onError, 200, "<html>", ports.InDoubt, permanent, "verdict: "},
		"mapping fails in an outage": {onError, 502, "<html>", ports.InDoubt, temporary, "verdict: "},
		"misspelled":                 {`content()`, 200, "deliverd", ports.InDoubt, permanent, `the result is "deliverd"`},
		"null":                       {`this.state`, 200, "{}", ports.InDoubt, permanent, `the result is "null"`},
		"deleted":                    {`deleted()`, 200, "", ports.InDoubt, permanent, "deleted()"},
		"incomplete":                 {`"delivered"`, 200, "cut off", ports.InDoubt, temporary, "breaks off"},
	} {
		t.Run(name, func(t *testing.T) {
			err := newTestSender(t, respond(t, test.mapping, test.status, test.body)).deliver(t, "m1", "order")
			if ports.StateAfter(err) != test.state || component.IsContent(err) != test.permanent || !strings.Contains(fmt.Sprint(err), test.text) {
				t.Errorf("state %d, permanent %t: %.400v", ports.StateAfter(err), component.IsContent(err), err)
			}
		})
	}
}

func TestVerdictReadsTheDeclaredCharset(t *testing.T) {
	for _, body := range []string{
		"<fault>Gr\xf6\xdfe</fault>",
		`<?xml version="1.0" encoding="ISO-8859-1"?>` + "<fault>Gr\xf6\xdfe</fault>",
		"<fault>Größe</fault>", // the header is wrong
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/xml; charset=ISO-8859-1")
			w.WriteHeader(http.StatusInternalServerError)
			fmt.Fprint(w, body)
		}))
		t.Cleanup(server.Close)
		options := fmt.Sprintf("url: %s\nretries: 0\nverdict: %q", server.URL, `"refused: " + content().xpath("string(/fault)")`)
		if err := newTestSender(t, options).deliver(t, "m1", "order"); !component.IsContent(err) || !strings.Contains(err.Error(), `refused: "Größe"`) {
			t.Errorf("%q: %v", body, err)
		}
	}
}

func TestARefusalAfterATemporaryVerdictLeavesDoubt(t *testing.T) {
	to := statuses([2]string{"A", "b"}, 202, 200)
	err := produce(t, to, "retry_period: 1ms\nverdict: if @http_status_code == 202 { \"temporary\" } else { \"refused\" }", "order")
	var marks []string
	for _, request := range to.seen {
		marks = append(marks, request.duplicate)
	}
	if !slices.Equal(marks, []string{"", "true"}) || !component.IsContent(err) || ports.StateAfter(err) != ports.InDoubt {
		t.Errorf("marks %q, state %d: %v", marks, ports.StateAfter(err), err)
	}
}

func TestVerdictOfAService(t *testing.T) {
	for body, status := range map[string]int{"delivered": 500, "refused": 200} {
		client := openSender(t, ServiceDefinition(), &Shared{}, respond(t, "content()", status, body))
		got := client.ask(t.Context(), []*component.Message{component.NewMessage([]byte("order"))})[0]
		want, fails := body, body == "refused"
		if fails {
			want = "order"
		}
		if string(got.Content) != want || component.IsContent(got.Err) != fails || got.Metadata[metaStatus] != status {
			t.Errorf("%s: %q with %v: %v", body, got.Content, got.Metadata, got.Err)
		}
	}
}

func TestAVerdictThatCannotBeParsed(t *testing.T) {
	if _, err := build(t, ProducerDefinition(), &Shared{}, "url: http://there\nverdict: if {"); !strings.Contains(fmt.Sprint(err), "verdict: want a mapping") {
		t.Errorf("got %v", err)
	}
}

func TestAMisspelledVerdictIsFoundEarly(t *testing.T) {
	for mapping, valid := range map[string]bool{
		`"deliverd"`:                         false,
		`root = "ok"`:                        false,
		`if this.a { "refuse: " + this.b }`:  false,
		`match { this.a => "Temporary" }`:    false,
		`""`:                                 true,
		`if this.a { "refused: " + this.b }`: true,

		`match { "DELIVERED" => "delivered", "REFUSED" => "refused" }`:        true,
		`if this.a == "Delivered" { "delivered" }`:                            true,
		`{"Refused": "refused"}.get(this.a)`:                                  true,
		`"refused: " + if this.a { "delivery is closed" } else { "unknown" }`: true,
	} {
		_, err := build(t, ProducerDefinition(), &Shared{}, fmt.Sprintf("url: http://there\nverdict: %q", mapping))
		if (err == nil) != valid || err != nil && !strings.Contains(err.Error(), "is not a verdict") {
			t.Errorf("%s: %v", mapping, err)
		}
	}
}
