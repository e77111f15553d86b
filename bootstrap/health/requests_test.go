package health

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

// playRequests runs a script, and returns the keys of the reasons at its end. Each word is a request of one partner, unless it says otherwise.
func playRequests(t *testing.T, script string) string {
	t.Helper()
	q, now := &Requests{}, noon
	at := func(workflow string) Request {
		return Request{Port: "port 80", Workflow: workflow, Address: 1, Sender: 2, Query: 3}
	}
	query := Request{Port: "port 80", Workflow: "orders", Address: 1, Sender: 2, Query: 4, IsQuery: true, Anonymous: true}
	for word := range strings.FieldsSeq(script) {
		word, times, _ := strings.Cut(word, "*")
		for range max(1, len(times)) {
			switch now = now.Add(time.Second); word {
			case "ok":
				q.Accept(at("orders"), now)
			case "ok-invoices":
				q.Accept(at("invoices"), now)
			case "ok-removed":
				q.Accept(at("removed"), now)
			case "ok-query":
				q.Accept(query, now)
			case "ok-login-query":
				q.Accept(Request{Port: "port 80", Workflow: "orders", Address: 1, Sender: 2, Query: 5, IsQuery: true}, now)
			case "own-404":
				q.Answer(at("orders"), now)
			case "405":
				q.TurnAway(at("orders"), word, now)
			case "405-invoices":
				q.TurnAway(at("invoices"), word, now)
			case "404":
				q.TurnAway(at(""), word, now)
			case "404-query":
				q.TurnAway(Request{Port: "port 80", Address: 1, Sender: 2, Query: 4, IsQuery: true}, word, now)
			case "404-elsewhere":
				q.TurnAway(Request{Port: "port 81", Address: 1, Sender: 2}, word, now)
			case "stranger":
				q.TurnAway(Request{Port: "port 80", Workflow: "orders", Address: 7, Sender: 8, Query: 9}, word, now)
			case "tls":
				q.TurnAwayConnection(Request{Port: "port 80", Address: 1}, word, now)
			case "invalid":
				q.Invalid(at("orders"), word, now)
			case "takeover":
				q = copyOf(t, q, now)
			default:
				pause, err := time.ParseDuration(word)
				if err != nil {
					t.Fatal(err)
				}
				now = now.Add(pause)
			}
		}
	}
	o := healthy()
	o.Own.Workflows = append(o.Own.Workflows, Workflow{ID: "invoices", State: Running})
	o.Lockouts = q.Lockouts(now)
	var keys []string
	for _, r := range Judge(o).Reasons {
		if keys = append(keys, r.Key()); r.Since.IsZero() {
			t.Errorf("%s has no start", r.Key())
		}
	}
	return strings.Join(keys, " ")
}

// copyOf returns what another node has after an exchange.
func copyOf(t *testing.T, q *Requests, now time.Time) *Requests {
	t.Helper()
	var records RequestRecords
	data, err := json.Marshal(q.Records(now))
	if err == nil {
		err = json.Unmarshal(data, &records)
	}
	if err != nil {
		t.Fatal(err)
	}
	other := &Requests{}
	other.Merge(records)
	return other
}

func TestLockouts(t *testing.T) {
	t.Parallel()
	const ofOrders, ofPort = "turned-away/orders", "turned-away/port 80"
	// After a *, each letter stands for one request.
	for name, c := range map[string]struct{ script, want string }{
		"a partner changes its method":              {"ok 405*xxxxx", ofOrders},
		"a partner changes its path":                {"ok 404*xxxxx", ofOrders},
		"it reaches another workflow":               {"ok 405-invoices*xxxxx", "turned-away/invoices"},
		"the partner of two workflows gets 404":     {"ok ok-invoices 404*xxxxx", ofPort},
		"its workflow has been removed":             {"ok-removed 404*xxxxx", ofPort},
		"only one of its workflows still accepts":   {"ok 405*xxx ok-invoices 405*xx ok-invoices", ofOrders},
		"its certificate has expired":               {"ok tls*xxxxx", ofPort},
		"a daily sender, with a takeover each day":  {"ok 24h takeover 405 24h takeover 405", ofOrders},
		"a takeover during the lockout":             {"ok 405*xxxxx takeover", ofOrders},
		"the path of an anonymous query is renamed": {"ok-query 404-query*xxxxx", ofPort},
		"a reader with a login changes its path":    {"ok-login-query 404-query*xxxxx", ofOrders},
		"every order has been invalid for long":     {"ok invalid*xxxx 10m invalid", "requests-invalid/orders"},

		"a single bad request":                     {"ok 405 30m", ""},
		"bad requests among good ones":             {"ok 405*xxxx ok 405*xxxx 20m ok 405", ""},
		"wrong paths among good requests":          {"ok 404*xxxx ok-invoices 404*xxxx", ""},
		"a partner also asks for /health":          {"ok 404-query*xxxxx 20m 404-query", ""},
		"a stranger":                               {"ok stranger*xxxxxxxx 1h stranger", ""},
		"a sender that was never accepted":         {"405*xxxxx tls*xxxxx invalid*xxxxx 1h invalid", ""},
		"a scanner that has read the public page":  {"ok-query 404*xxxxx 405*xxxxx tls*xxxxx", ""},
		"a scanner that has got a reply of 404":    {"own-404 405*xxxxx", ""},
		"a partner on a port that it has not used": {"ok 404-elsewhere*xxxxx", ""},
		"the workflow answers in between":          {"ok 405*xxxx own-404 405", ""},
		"a burst of typos":                         {"ok invalid*xxxxxxxxxx", ""},
		"two typos in a day":                       {"ok invalid 5h invalid", ""},
		"the partner has corrected its requests":   {"ok 405*xxxxx tls*xxxxx takeover ok", ""},
		"the partner has stopped sending":          {"ok 405*xxxxx 61m", ""},
	} {
		if got := playRequests(t, c.script); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAnOlderCopyDoesNotBringALockoutBack(t *testing.T) {
	t.Parallel()
	partner := Request{Port: "port 80", Workflow: "orders", Sender: 1}
	for name, accepted := range map[string]time.Time{"a clock that is behind": noon.Add(-time.Minute), "the next day": noon.AddDate(0, 0, 1)} {
		former := &Requests{}
		former.Accept(partner, noon)
		for range MostRefusals {
			former.TurnAway(partner, "405", noon)
		}
		master := copyOf(t, former, noon)
		master.Accept(partner, accepted)
		master.Merge(former.Records(noon))
		former.Merge(master.Records(noon))
		if got := append(master.Lockouts(noon), former.Lockouts(noon)...); len(got) > 0 {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestScannersTakeBoundedMemory(t *testing.T) {
	t.Parallel()
	q, partner := &Requests{}, Request{Port: "port 80", Workflow: "orders"}
	q.Accept(partner, noon)
	for i := range uint32(1000) {
		scanner := Request{Port: "port 80", Workflow: "page", Address: i + 1, Sender: i + 1, Query: i + 1, Anonymous: true}
		q.TurnAway(scanner, "404", noon)
		q.Accept(scanner, noon)
		q.TurnAway(scanner, "404", noon)
	}
	records, entries := q.Records(noon), 0
	for scope, senders := range records.Known {
		entries += len(senders) + len(records.Streaks[scope])
	}
	if entries > 3+2*maxSenders || q.TurnedAway("page") != 2000 || !q.TurnAway(partner, "405", noon).Known {
		t.Errorf("%d entries and %d requests, or the partner is forgotten", entries, q.TurnedAway("page"))
	}
}
