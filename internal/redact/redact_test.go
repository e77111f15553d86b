package redact_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/internal/redact"
)

func TestURL(t *testing.T) {
	for given, want := range map[string]string{
		"nats://TOKEN@h:4222":                              "nats://***@h:4222",
		"nats://TO/KEN@h:4222":                             "nats://***@h:4222",
		"nats://u:a,b@h:1, nats://T@i:2":                   "nats://u:***@h:1,nats://***@i:2",
		"http://u:se/cr?e#t@h/x":                           "http://u:***@h/x",
		"http://u:123/x@h:80":                              "http://u:***@h:80",
		"http://u:p@ss@h":                                  "http://u:***@h",
		"http://TOKEN:@h":                                  "http://***@h",
		"u:secret@h:1":                                     "u:***@h:1",
		"postgres://shop@db/shop":                          "postgres://shop@db/shop",
		"http://h:80/users/a@b.example":                    "http://h:80/users/a@b.example",
		"http://[::1]:80/v1/health?k=v&bare#f":             "http://[::1]:80/v1/health?k=***&***#***",
		"https://h/5ec0ffee-1111-2222-3333-444455556666/x": "https://h/***/x",
	} {
		if got := redact.URL(given); got != want {
			t.Errorf("%s: got %s, want %s", given, got, want)
		}
	}
}

func TestVariables(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"DB_PASS", "hunter2", "***"},
		{"TOKEN_PROD", "abcd", "***"},
		{"STRIPE_KEY", "sk_live_1a", "***"},
		{"ANYTHING", "q8Zr2LmX0pVt7Ka9", "***"},
		{"HOOK_URL", "https://h:1/hooks/5ec0ffee-1111-2222-3333-444455556666", "https://h:1/hooks/***"},
		{"TOKEN_URL", "https://h/oauth/token", ""},
		{"PASSWORD_FILE", "/run/secrets/db", ""},
		{"PWD", "/srv/orders", ""},
		{"SORT_KEY", "customer", ""},
		{"DB_HOST", "db-0123456789abcdef0.internal", ""},
		{"INBOX", "/var/0123456789abcdef0123/in", ""},
		{"PORT", "5432", ""},
	} {
		var secrets redact.Secrets
		secrets.Add(redact.InVariable(c.name, c.value)...)
		if got := secrets.Hide(c.value); c.want == "" && got != c.value || c.want != "" && got != c.want {
			t.Errorf("%s=%s is shown as %s", c.name, c.value, got)
		}
	}
}

func TestValue(t *testing.T) {
	for given, want := range map[string]string{
		`curl -u bob:hunter2 -H "X-Api-Key: abcd" http://h:1/x`: `curl -u bob:*** -H "X-Api-Key: ***" http://h:1/x`,
		`app --token abcd --password=efgh --port 5432`:          `app --token *** --password=*** --port 5432`,
		`http://u:two words@h`:                                  `http://u:***@h`,
		`C:\data\in`:                                            `C:\data\in`,
		`10.0.0.7:4447`:                                         `10.0.0.7:4447`,
	} {
		if got := redact.Value(given); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestLogIsBounded(t *testing.T) {
	var secrets redact.Secrets
	var out bytes.Buffer
	log := slog.New(secrets.Handler(slog.NewTextHandler(&out, nil)))
	long := "where " + strings.Repeat("z", 1<<20) + " why"
	log.With("id", long).Error(long, "error", errors.New(long), "list", []string{long})
	if out.Len() > 40<<10 || strings.Count(out.String(), "where") != 4 || strings.Count(out.String(), "why") != 4 {
		t.Errorf("the line has %d bytes: %.200s", out.Len(), &out)
	}
	out.Reset()
	if log.With("custom_source", true).Info(long); !strings.Contains(out.String(), long) {
		t.Error("a line of the log processor was shortened")
	}
}

func FuzzRedact(f *testing.F) {
	f.Add(strings.Repeat("é", 200))
	f.Add("a://u:p@h,b://@?=#& password: *x")
	f.Fuzz(func(t *testing.T, text string) {
		redact.URL(text)
		redact.Value(text)
		redact.InCode(text)
		redact.HideNamed(text)
		short := redact.Shorten(text, 100)
		if len(short) > 100 || utf8.ValidString(text) && !utf8.ValidString(short) || len(text) <= 100 && short != text {
			t.Errorf("%q became %q", text, short)
		}
	})
}

func TestCauseIsNamedOnce(t *testing.T) {
	for given, want := range map[string]string{
		"context deadline exceeded: timeout: context deadline exceeded":              "deadline exceeded: timeout",
		"dial tcp 127.0.0.1:1: connect: connection refused; dial tcp 127.0.0.1:1: x": "dial tcp 127.0.0.1:1: connection refused",
		"http: address :80: listen tcp :80: bind: address already in use":            "listen tcp :80: address already in use",
	} {
		if got := redact.Cause(given); got != want {
			t.Errorf("%s: got %q, want %q", given, got, want)
		}
	}
}

func TestAStatusIsACauseWhateverItsPhrase(t *testing.T) {
	for given, want := range map[string]string{
		`POST /a: the receiver answers 422 Unprocessable Entity: "Doe"`:  "422 Unprocessable Entity",
		`POST /a: the receiver answers 422 Unprocessable Content: "Doe"`: "the receiver answers 422",
		`POST /a: the receiver answers 503 : "Doe"`:                      "the receiver answers 503",
		`GET /a: the server answers 415 Doe is unknown`:                  "the server answers 415",
		`the receiver answers 4711`:                                      "",
	} {
		if got := redact.Cause(given); got != want || redact.Cause(got) != want {
			t.Errorf("%s: got %q, want %q", given, got, want)
		}
	}
}
