package components_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/profiler"
)

const (
	otherSender = "422 this id was used with other credentials"
	numbers     = "producer: {reply: {status: 201, body: 'number ${! uuid_v4() }'}}"
)

// repeat posts one order under one key. headers are names and values in turn.
func (s *shop) repeat(target, want string, headers ...string) string {
	s.t.Helper()
	answer := s.post(target, "order", append(headers, "Idempotency-Key", "1")...)
	if !strings.HasPrefix(answer, want) || want == "201 " && answer != want {
		s.t.Errorf("%s with %q: %q, want %q", target, headers, answer, want)
	}
	return answer
}

func checksLogin(expression string) string {
	return `services: [{mapping: 'root = if ` + expression + `.or("").contains("-secret") { content() } else { throw("unknown partner") }'}]`
}

func TestReplyGoesOnlyToItsSender(t *testing.T) {
	for name, c := range map[string]struct{ read, header, value, stranger string }{
		"key":          {`meta("X-Api-Key")`, "X-Api-Key", "%s", otherSender},
		"header":       {`meta("X-Partner")`, "X-Partner", "%s", otherSender},
		"cookie":       {"@visitor", "Cookie", "visitor=%s", otherSender},
		"parameter":    {"@access_token", "", "/post?access_token=%s", otherSender},
		"signature":    {`meta("X-Signature")`, "X-Signature", "%s", "201 "},
		"without name": {`meta("X-" + "Partner")`, "X-Partner", "%s", "201 "},
	} {
		t.Run(name, func(t *testing.T) {
			s := openShop(t, plainServer, checksLogin(c.read), numbers)
			attempt := 0
			ask := func(login, want string) string {
				attempt++
				changing := fmt.Sprint(attempt)
				headers := []string{"Traceparent", changing, "Date", changing, "X-Forwarded-For", changing, "X-Amzn-Trace-Id", changing}
				if c.header == "" {
					return s.repeat(fmt.Sprintf(c.value, login), want, headers...)
				}
				return s.repeat("/post", want, append(headers, c.header, fmt.Sprintf(c.value, login))...)
			}
			first := ask("north-secret", "201 number ")
			for range 2 {
				ask("south-secret", c.stranger)
				s.repeat("/post", c.stranger)
				ask("north-secret", first)
				if log := s.log.String(); !strings.Contains(log, "add the sender to message-id") {
					t.Errorf("the log does not report the other sender:\n%s", log)
				}
				s.takeOver()
			}
			if kept := fmt.Sprint(s.mirror.receipts); strings.Contains(kept, "secret") {
				t.Errorf("the mirror has kept %s", kept)
			}
		})
	}
}

func TestReplyThatDependsOnAnUnnamedHeader(t *testing.T) {
	const echo = "metadata_headers: {include_prefixes: [Part]}"
	for name, lines := range map[string][]string{
		"jq":            {plainServer, `services: [{mapping: 'root = {}'}, {jq: {query: '{partner: $metadata.Partner}'}}]`, "producer: {reply: {status: 201}}"},
		"reply":         {plainServer, "producer: {reply: {status: 201, " + echo + "}}"},
		"sync_response": {"consumer: {http: {address: 'ADDRESS', sync_response: {status: '201', " + echo + "}}}", "producer: {sync_response: {}}"},
	} {
		t.Run(name, func(t *testing.T) {
			s := openShop(t, lines...)
			first := s.repeat("/post", "201", "Partner", "north")
			s.repeat("/post", "201 ", "Partner", "south")
			s.repeat("/post", first, "Partner", "north")
		})
	}
}

func TestStatedSenderThatNoRequestHas(t *testing.T) {
	s := openShop(t, "consumer: {http: {address: 'ADDRESS', sender: [X-Misspelled]}}", checksLogin("@Authorization"), numbers)
	first := s.repeat("/post", "201 number ", "Authorization", "north-secret")
	s.repeat("/post", "201 ", "Authorization", "south-secret")
	s.repeat("/post", "201 ")
	s.repeat("/post", first, "Authorization", "north-secret")
}

func TestSendersOfAConsumerWithTwoLogins(t *testing.T) {
	s := openShop(t, "consumer: {http: {address: 'ADDRESS', login: {username: a, password: b, bearer_token: c}}}", numbers)
	first := s.repeat("/post", "201 number ", "Authorization", "Bearer c")
	s.repeat("/post", otherSender, "Authorization", "Basic YTpi")
	s.repeat("/post", first, "Authorization", "bearer  c")
}

func TestStatedSender(t *testing.T) {
	s := openShop(t, "consumer: {http: {address: 'ADDRESS', sender: [X-Client]}}", checksLogin("@Authorization"), numbers)
	first := s.repeat("/post", "201 number ", "X-Client", "north", "Authorization", "old-secret")
	s.repeat("/post", first, "X-Client", "north", "Authorization", "new-secret")
	s.repeat("/post", otherSender, "X-Client", "south", "Authorization", "old-secret")

	s = openShop(t, "consumer: {http: {address: 'ADDRESS', sender: []}}", checksLogin("@Authorization"), numbers)
	s.repeat("/post", s.repeat("/post", "201 number ", "Authorization", "old-secret"))
}

func TestLoginInContentThatMayDiffer(t *testing.T) {
	s := openShop(t, plainServer, "message-id: this.order", "repeats: may-differ", numbers)
	first := s.expect("", `{"order": 1, "time": 1, "login": {"password": "north"}}`, "201 number ")
	s.expect("", `{"order": 1, "time": 2, "login": {"password": "north"}}`, first)
	if answer := s.post("/post", `{"order": 1, "time": 2, "login": {"password": "south"}}`); answer != "201 " {
		t.Errorf("with another password: %q", answer)
	}
}

// The second partner's order is not acknowledged, and a new token does not turn a repeat into a failure.
func TestOtherSenderWithoutAReply(t *testing.T) {
	s := openShop(t, plainServer, checksLogin(`(meta("X-Api-Key") + @Authorization)`), "producer: {drop: {}}")
	s.repeat("/post", "200", "X-Api-Key", "north-secret", "Authorization", "Bearer old")
	s.repeat("/post", "200", "X-Api-Key", "north-secret", "Authorization", "Bearer new")
	s.repeat("/post", otherSender, "X-Api-Key", "south-secret", "Authorization", "Bearer old")
}

func TestReasonOfAFailureGoesOnlyToItsSender(t *testing.T) {
	s := openShop(t, plainServer, `services: [{mapping: 'root = throw("no credit for " + meta("X-Api-Key") + @Signature)'}]`, numbers)
	first := s.repeat("/post", "422 the message was refused because of its content: no credit", "X-Api-Key", "north", "Signature", "1")
	for range 2 {
		s.repeat("/post", first, "X-Api-Key", "north", "Signature", "1")
		s.repeat("/post", "422 the message was refused because of its content (reference", "X-Api-Key", "north", "Signature", "2")
		s.repeat("/post", otherSender, "X-Api-Key", "south", "Signature", "1")
		s.takeOver()
	}
}

func TestOtherSenderWhileTheFirstIsInFlight(t *testing.T) {
	arrived, proceed := make(chan struct{}, 3), make(chan struct{})
	b := newBackend(t, http.StatusOK, func() {
		arrived <- struct{}{}
		<-proceed
	})
	s := openShop(t, plainServer, "pool: 4", `services: [{http: {url: '`+b.url+`', timeout: 1m, headers: {Key: '${! meta("X-Api-Key") }'}}}]`, numbers)
	answers := make(chan string, 3)
	go func() { answers <- s.repeat("/post", "201 number ", "X-Api-Key", "north") }()
	<-arrived
	go func() { answers <- s.repeat("/post", "201 number ", "X-Api-Key", "north") }()
	go func() { answers <- s.repeat("/post", otherSender, "X-Api-Key", "south") }()
	close(proceed)
	if got := slices.Sorted(slices.Values([]string{<-answers, <-answers, <-answers})); got[0] != got[1] {
		t.Errorf("the answers are %q", got)
	}
}

// Version 0.5.0 has not recorded to whom a reply belongs.
func TestReplyWithoutASender(t *testing.T) {
	recorded := regexp.MustCompile(`,"sender":"[^"]*"`)
	for services, want := range map[string]string{"services: []": "201 number ", checksLogin(`meta("X-Partner")`): "201 "} {
		s := openShop(t, plainServer, services, numbers)
		s.repeat("/post", "201 number ", "X-Partner", "north-secret")
		s.mirror.mu.Lock()
		for id, receipt := range s.mirror.receipts {
			s.mirror.receipts[id] = recorded.ReplaceAllString(receipt, "")
		}
		s.mirror.mu.Unlock()
		s.repeat("/post", want)
	}
}

// After a deployment that reads more of a request, its repeat is not taken for that of another sender.
func TestRepeatAfterTheWorkflowHasChanged(t *testing.T) {
	s := openShop(t, plainServer, checksLogin(`meta("X-Api-Key")`), numbers)
	headers := []string{"X-Api-Key", "north-secret", "X-Shop", "7"}
	first := s.repeat("/post", "201 number ", headers...)
	s.text = strings.Replace(s.text, "unknown partner", "unknown", 1)
	s.takeOver()
	s.repeat("/post", first, headers...)
	s.text = strings.Replace(s.text, `"unknown"`, `meta("X-Shop")`, 1)
	s.takeOver()
	s.repeat("/post", "201 ", headers...)
}

// Only an agent reads the header with the login.
func TestSenderThatAnAgentChecks(t *testing.T) {
	s := openShop(t, plainServer, numbers)
	s.weaver = profiler.NewWeaver(profiler.DefaultWeave(), []profiler.WovenAgent{{
		Messages: &censor{}, Interests: []profiler.Interest{{Kind: profiler.KindWorkflow, Messages: &profiler.MessageInterest{}}},
	}})
	s.takeOver()
	first := s.repeat("/post", "201 number ", "X-Partner", "north", "X-Request-Id", "1")
	s.repeat("/post", "201 ", "X-Partner", "south")
	s.repeat("/post", "201 ")
	s.repeat("/post", first, "X-Partner", "north", "X-Request-Id", "2")
}
