package components_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
)

// ask sends a request such as "GET /a", and returns the status, the values of the wanted headers and the body.
func (s *shop) ask(line, body string, wanted ...string) string {
	method, target, _ := strings.Cut(line, " ")
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.address+target, strings.NewReader(body))
	must(s.t, err)
	request.Close, request.Header["x-trace"] = true, []string{"t9"}
	var response *http.Response
	s.eventually(s.t, "the server listens", func() bool {
		request.Body = io.NopCloser(strings.NewReader(body))
		response, err = http.DefaultClient.Do(request) //nolint:bodyclose // below
		return err == nil
	})
	text, err := io.ReadAll(response.Body)
	must(s.t, errors.Join(err, response.Body.Close()))
	answer := fmt.Sprint(response.StatusCode)
	for _, name := range wanted {
		answer += " [" + response.Header.Get(name) + "]"
	}
	return answer + " " + strings.TrimSpace(string(text))
}

func (s *shop) expectAnswer(line, body, want string, headers ...string) {
	s.t.Helper()
	if got := s.ask(line, body, headers...); got != want {
		s.t.Errorf("%s %s: %q, want %q", line, body, got, want)
	}
}

// openRoutes starts a workflow w0, w1, ... on one address for each pair of options of a consumer and a body of its reply.
func openRoutes(t *testing.T, pairs ...string) *shop {
	t.Helper()
	var text string
	for i := 0; i < len(pairs); i += 2 {
		if i > 0 {
			text += fmt.Sprintf("\n        - id: w%d\n          ", i/2)
		}
		text += fmt.Sprintf("consumer: {http: {address: 'ADDRESS', %s}}\n          producer: {reply: {body: '%s'}}", pairs[i], pairs[i+1])
	}
	return openShop(t, text)
}

func TestRoutesOnOneAddress(t *testing.T) {
	s := openRoutes(t,
		"path: '/*', allowed_verbs: [GET]", "rest",
		"path: '/echo/*', allowed_verbs: [GET]", "echo",
		"path: '/echo/{id}', allowed_verbs: [GET], answer_options: true", "get ${! @id }",
		"path: '/echo/{no}', allowed_verbs: [PUT, DELETE], answer_options: true, rate_limit: often", "put ${! @no }",
		"path: '/raw/*', metadata: {raw: true, header_prefix: h., header_spellings: [x-trace], parameters: false}",
		`${! @http_server_raw_path } ${! @http_server_raw_query } ${! meta("h.x-trace") } ${! @a } ${! @http_server_url.has_suffix(@http_server_raw_path) }`,
		"path: /both, metadata: {prefer_headers: true}", `${! meta("X-Trace") } ${! @a }`,
	)
	for line, want := range map[string]string{
		"POST /both?X-Trace=forged&a=1": "200 [] t9 1",
		"GET /echo":                     "200 [] echo", "GET /echo/": "200 [] echo", "GET /echo/a/%0A": "200 [] echo", "GET /echoes": "200 [] rest",
		"GET /echo/7": "200 [] get 7", "PUT /echo/8": "200 [] put 8", "POST /echo": "405 [GET] Incorrect method",
		"POST /echo/7": "405 [DELETE, GET, PUT, OPTIONS] Incorrect method", "OPTIONS /echo/7": "200 [DELETE, GET, PUT, OPTIONS] ",
		"POST /raw/caf%C3%A9?a=b+c": "200 [] /raw/caf%C3%A9 a=b+c t9 null true", "POST /raw?http_server_raw_path=x": "200 [] /raw http_server_raw_path=x t9 null true",
	} {
		s.expectAnswer(line, "", want, "Allow")
	}
	_, err := s.StopWorkflows(t.Context(), "w2")
	must(t, err)
	s.expectAnswer("GET /echo/7", "", "503 no workflow takes messages here at the moment; try again") // and not the wider path
	s.expectAnswer("PUT /echo/7", "", "200 put 7")
}

func TestFaultsOfRoutesAndReplies(t *testing.T) {
	const server, drop = "consumer: {http: {address: 'localhost:1', ", "}}, producer: {drop: {}}}"
	for want, workflows := range map[string]string{
		"path /a/{y} belongs to a/channel-1/workflow-1/consumer (line 1) already, for PUT": "{" + server + "path: '/a/{x}', allowed_verbs: [GET, PUT]" + drop +
			", {" + server + "path: '/a/{y}', allowed_verbs: [PUT]" + drop,
		"path /a/ belongs to":                      "{" + server + "path: '/a/*'" + drop + ", {" + server + "path: /a/" + drop,
		"with other TLS settings":                  "{" + server + "path: /a" + drop + ", {" + server + "path: /b, cert_file: c, key_file: k" + drop,
		"needs a consumer whose sender waits":      "{consumer: {fs: {directory: .}}, producer: {reply: {}}}",
		`"99" is not a status code`:                "{" + server + "}}, producer: {reply: {status: 99}}}",
		"not a header that a reply can set":        "{" + server + "}}, producer: {reply: {headers: {content-length: 1}}}}",
		"on-error.producer: missing":               "{on-error: {original: true}, " + server + drop,
		"does not record the services of an on-er": "{on-error: {services: [{noop: {}, checkpoint: true}], producer: {drop: {}}}, " + server + drop,
	} {
		_, _, err := configure(t, t.TempDir(), "adapter: {id: a, channels: [{workflows: ["+workflows+"]}]}", components.Options{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", workflows, err, want)
		}
	}
}

// The sender has its reply while a later step still works. A reply may be nested, and the first one counts.
func TestReplyFromTheMiddle(t *testing.T) {
	proceed, got := make(chan struct{}), make(chan string, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-proceed
		body, _ := io.ReadAll(r.Body)
		got <- r.Method + " " + string(body)
	}))
	defer receiver.Close()
	defer close(proceed)
	s := openShop(t, plainServer, `services:`,
		`  - mapping: 'meta = {"status": 202, "X-No": "7", "Private": "p", "verb": "PUT"}'`,
		`  - branch: {processors: [{mapping: 'root = "accepted"'}, {reply: {status: '${! @status }', metadata_headers: {include_prefixes: [X-]}}}, {reply: {}}]}`,
		`  - reply: {status: 500}`,
		`producer: {http: {url: '`+receiver.URL+`', verb: '${! @verb }', timeout: 1m}}`)
	s.expectAnswer("POST /post", "order", "202 [7] [] [application/octet-stream] accepted", "X-No", "Private", "Content-Type")
	proceed <- struct{}{}
	if request := <-got; request != "PUT order" {
		t.Errorf("the receiver got %q", request)
	}
}

// An operator's retry does not make the value again that the sender has got.
func TestRetryKeepsTheValuesOfTheReply(t *testing.T) {
	got := make(chan string, 2)
	var accepts atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if got <- "200 " + string(body); !accepts.Swap(true) {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
	}))
	defer receiver.Close()
	s := openShop(t, plainServer, `services: [{mapping: 'root = uuid_v4()'}, {reply: {}}]`, `producer: {http: {url: '`+receiver.URL+`', timeout: 1m}}`)
	answer := s.ask("POST /post", "order")
	s.eventually(t, "the message is retried", func() bool {
		failed, _ := s.FailedMessages(t.Context())
		if len(failed) == 0 {
			return false
		}
		_, err := s.RetryFailed(within(t), failed[0].MessageID)
		return err == nil
	})
	if first, second := <-got, <-got; first != answer || second != answer {
		t.Errorf("the sender got %q, and the receiver %q and %q", answer, first, second)
	}
}

func TestOnErrorWithOriginalAndReply(t *testing.T) {
	out := t.TempDir()
	s := openShop(t, plainServer, `services:`,
		`  - mapping: 'root = "checked " + content().string()'`,
		`  - id: check`,
		`    try: [{reply: {headers: {Content-Type: text/plain}}}, {mapping: 'root = if @fail == "now" { throw("no good") }'}]`,
		`  - mapping: 'root = if @fail == "later" { throw("too late") }'`,
		`producer: {drop: {}}`,
		`on-error:`,
		`  original: true`,
		`  services: [{mapping: 'root = meta("error-step") + ": " + content().string()'}]`,
		`  producer: {reply: {status: 409}}`)
	s.expectAnswer("POST /post", "a", "200 [text/plain] checked a", "Content-Type")
	s.expectAnswer("POST /post?fail=now", "b", "409 check: b") // the reply of the failed step is discarded
	s.expectAnswer("POST /post?fail=later", "c", "200 checked c")
	s.eventually(t, "the message whose sender has its reply is stored", func() bool {
		failed, _ := s.FailedMessages(t.Context())
		return len(failed) == 1 && failed[0].ErrorStep == "service-3"
	})

	// With acknowledge: late the on-error can still answer. Without a reply of its own, the sender gets the failure.
	s = openShop(t, plainServer, `acknowledge: late`, `services: [{mapping: 'root = "changed"'}, {reply: {}}]`, `producer: {reject: never}`,
		`on-error:`,
		`  original: true`,
		`  services: [{switch: [{check: '@answer == "yes"', processors: [{reply: {status: 400}}]}]}]`,
		`  producer: {fs: {directory: '`+out+`', name: '${! @answer }'}}`)
	s.expectAnswer("POST /post?answer=yes", "d", "400 d")
	if answer := s.ask("POST /post?answer=no", "e"); !strings.Contains(answer, "(reference ") {
		t.Errorf("without a reply: %q", answer)
	}
	for name, want := range map[string]string{"yes": "d", "no": "e"} {
		if content, err := os.ReadFile(filepath.Join(out, name)); string(content) != want {
			t.Errorf("%s: %q, %v; want %q", name, content, err, want)
		}
	}
}

func TestOptionsOfTheHTTPService(t *testing.T) {
	const multipart = "--b\r\n\r\none\r\n--b\r\n\r\ntwo\r\n--b--"
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Etag"] = []string{r.Method, fmt.Sprint(r.ContentLength), r.Header.Get("X-A") + r.Header.Get("X-B")}
		w.Header().Set("Content-Type", "multipart/mixed; boundary=b")
		w.WriteHeader(http.StatusTooManyRequests)
		_, _ = io.WriteString(w, multipart)
	}))
	defer receiver.Close()
	s := openShop(t, plainServer, `services:`,
		`  - http: {url: '`+receiver.URL+`', verb: '${! @verb }', body_verbs: [PUT], any_status: true, split_response: false, timeout: 1m,`,
		`      metadata: {include_prefixes: [X-], exclude_patterns: [B]}, response_headers: {enabled: true, prefix: r., spellings: [ETag], separator: /}}`,
		`producer: {reply: {status: '${! @http_status_code }', headers: {Seen: '${! meta("r.ETag") }'}}}`)
	s.expectAnswer("POST /post?verb=PUT&X-A=a&X-B=b", "abc", "429 [PUT/3/a] "+multipart, "Seen")
	s.expectAnswer("POST /post?verb=GET&X-A=a", "abc", "429 [GET/0/a] "+multipart, "Seen")
	if answer := s.ask("POST /post", "abc"); !strings.HasPrefix(answer, "422") {
		t.Errorf("without a verb: %q", answer)
	}
}
