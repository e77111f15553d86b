package generated_test

import (
	"strings"
	"testing"
)

// TestFindings keeps the shrunk scenarios of the faults that the generator has found, because the scenario of a seed changes with the generator.
func TestFindings(t *testing.T) {
	swap, deploys := change{kind: swapBranches}, fault{pauses, 1, deployment}
	for name, s := range map[string]scenario{
		"a moved branch keeps its write when the workflow retries": {
			source: "queue", producer: "all", change: swap, faults: []fault{{"out2", 1, outage}, deploys},
		},
		"a moved branch keeps its write when an operator retries": {
			source: "queue", producer: "all", change: swap, faults: []fault{{"out2", 1, refusal}, deploys},
		},
		"a moved branch keeps its parts after a takeover": {
			source: "queue", steps: []step{{kind: split, name: "s1"}}, producer: "all", change: swap, faults: []fault{{"out2", 1, crashAfter}, deploys},
		},
		"the plan shows that a corrected mapping repeats an accepted write": {
			source: "queue", producer: "all", change: change{kind: correctMapping}, faults: []fault{{"out2", 1, refusal}, deploys}, correction: "none",
		},
		"a handler that gets a whole message is repeated only for its unconfirmed parts": {
			source: "queue", steps: []step{{kind: split, name: "s1"}}, producer: "one", onError: "handler",
			faults: []fault{{"out1", 1, refusal}, {"out1", 2, refusal}, {handler, 2, crashAfter}},
		},
		"with if-unsure, the confirmed parts of a service neither wait for an operator nor are repeated": {
			source: "queue", steps: []step{{kind: split, name: "s1"}, {kind: write, name: "s2"}}, producer: "one", onError: "source",
			options: []string{holdsUnsure}, faults: []fault{{"s2", 2, refusal}},
		},
		"a part keeps its confirmed nested write after the end of its message": {
			source: "queue", steps: []step{
				{kind: split, name: "s1"}, {kind: lookup, name: "s2"},
				{kind: forEach, name: "s3", inner: []step{{kind: write, name: "s4"}, {kind: lookup, name: "s5"}}},
			},
			producer: "one", faults: []fault{{"s2", 2, missing}, {"s5", 1, missing}, {"s5", 2, missing}},
		},
		"a handler does not get its earlier parts again after a takeover": {
			source: "queue", steps: []step{{kind: split, name: "s1"}, {kind: split, name: "s2"}}, producer: "one", onError: "handler",
			faults: []fault{{"out1", 2, refusal}, {"out1", 3, refusal}, {"out1", 4, refusal}, {handler, 3, crashAfter}},
		},
		"a part that a splitting step has failed is left out after a takeover with a deployment": {
			source: "queue", steps: []step{
				{kind: split, name: "s1"},
				{kind: parallel, name: "s2", inner: []step{{kind: split, name: "s3"}, {kind: write, name: "s4"}, {kind: lookup, name: "s6"}}},
			},
			producer: "one", change: change{kind: raiseTimeouts}, faults: []fault{{"s4", 4, refusal}, {mirrorCalls, 13, crashBefore}, deploys},
		},
		"the plan shows that an edit changes the key of a request in parallel": {
			source: "queue", steps: []step{{kind: parallel, name: "s1", inner: []step{{kind: write, name: "s2"}}}}, producer: "one",
			options: []string{holdsUnsure}, faults: []fault{{"s2", 1, lostResponse}}, correction: "edit rest",
		},
		"a late retry does not repeat a file that its recipient has taken": {
			source: "queue", steps: []step{{kind: lookup, name: "s1"}, {kind: number, name: "s102"}, {kind: number, name: "s100"}},
			producer: folderAndAPI, change: swap,
			options: []string{collectsFiles, holdsUnsure}, faults: []fault{{mirrorCalls, 18, crashBefore}, {"out2", 1, crashAfter}, deploys},
		},
		"a message keeps its number when it starts over under new keys": {
			source: "queue", steps: []step{{kind: number, name: "s100"}}, producer: "one", options: []string{holdsUnsure},
			faults: []fault{{"out1", 1, lostResponse}}, correction: "from-start resend",
		},
		"a retry leaves out the nested write that was confirmed beside a handled failure": {
			source: "queue", steps: []step{
				{kind: split, name: "s1"}, {kind: caught, name: "s2", inner: []step{{kind: write, name: "s3"}, {kind: random, name: "s4"}}}, {kind: join, name: "s5"},
			},
			producer: "one", faults: []fault{{"s3", 2, outage}, {"out1", 1, refusal}},
		},
		"a repeated handler does not get a part that was split off": {
			source: "request", steps: []step{
				{kind: split, name: "s3"}, {kind: branch, name: "s4", inner: []step{{kind: lookup, name: "s5"}, {kind: lookup, name: "s6"}}},
			},
			producer: "one", onError: "handler",
			faults: []fault{{mirrorCalls, 14, crashBefore}, {handler, 1, crashAfter}, {"s5", 3, refusal}, {"s6", 1, lostResponse}},
		},
		"a changed service does not write a part that was split off": {
			seed: 1200863, source: "queue", steps: []step{
				{kind: lookup, name: "s1"}, {kind: split, name: "s2"}, {kind: parallel, name: "s3", inner: []step{{kind: write, name: "s6"}}},
			},
			producer: "one", change: change{kind: raiseTimeouts}, options: []string{holdsUnsure}, correction: "edit rest",
			faults: []fault{{mirrorCalls, 18, crashBefore}, {"s6", 3, refusal}, deploys},
		},
		"a repeated join lacks a part that was split off": {
			source: "queue", steps: []step{
				{kind: write, name: "s1"}, {kind: split, name: "s3"}, {kind: split, name: "s4"},
				{kind: choice, name: "s6", inner: []step{{kind: lookup, name: "s7"}, {kind: join, name: "s10"}}},
			},
			producer: "one", faults: []fault{{mirrorCalls, 13, crashBefore}, {"s7", 2, missing}},
		},
		"with if-unsure, a sender's repeat continues after a confirmed write": {
			source: "request", steps: []step{{kind: write, name: "s1"}, {kind: write, name: "s2"}}, producer: "one", onError: "source",
			options: []string{holdsUnsure}, faults: []fault{{"s2", 1, refusal}},
		},
		"the retry of an unfrozen message gives new results to the handler": {
			source: "queue", steps: []step{{kind: clock, name: "s1"}}, producer: "one", onError: "handler",
			options: []string{ignoresKeys, holdsUnsure}, faults: []fault{{"out1", 1, lostResponse}, {"out1", 2, refusal}},
		},
		"the retry of an unfrozen message fails before the producer that may have it": {
			source: "queue", steps: []step{{kind: lookup, name: "s1"}}, producer: "one", onError: "handler",
			options: []string{holdsUnsure}, faults: []fault{{"out1", 1, lostResponse}, {"s1", 2, refusal}},
		},
		"the retry of an unfrozen message gives new results to the handler after a confirmation that was not recorded": {
			source: "queue", steps: []step{{kind: lookup, name: "s1"}, {kind: clock, name: "s2"}}, producer: "one", onError: "handler",
			options: []string{ignoresKeys, holdsUnsure}, faults: []fault{{mirrorCalls, 6, crashBefore}, {"out1", 2, refusal}},
		},
		"a repeated handler gets the original if a retry has failed in the first service": {
			source: "queue", steps: []step{{kind: lookup, name: "s1"}}, producer: "one", onError: "handler",
			options: []string{holdsUnsure}, faults: []fault{{"out1", 1, lostResponse}, {"s1", 2, refusal}, {handler, 1, crashAfter}},
		},
		"the retry of a frozen message gives its first results to the handler": {
			source: "queue", steps: []step{{kind: clock, name: "s1"}}, producer: "all", onError: "handler",
			options: []string{ignoresKeys, holdsUnsure}, faults: []fault{{"out1", 1, lostResponse}, {"out1", 2, refusal}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if w := play(t, s); w.violation != nil || w.refusal != nil {
				t.Errorf("refusal: %v; %s", w.refusal, w.report())
			}
		})
	}
}

// A receiver fails temporarily for one line of a request. The sender's repeat delivers that line, and no other line again.
func TestRepeatCompletesItsRequest(t *testing.T) {
	lines, lookUp, book := step{kind: split, name: "s2"}, step{kind: lookup, name: "s1"}, step{kind: write, name: "s3"}
	for name, s := range map[string]scenario{
		"producer":                {steps: []step{lines}, faults: []fault{{"out1", 2, outage}}},
		"producer after a lookup": {steps: []step{lookUp, lines}, faults: []fault{{"out1", 2, outage}}},
		"on-error that replies":   {steps: []step{lines}, faults: []fault{{"out1", 2, outage}}, onError: "reply"},
		"service":                 {steps: []step{lines, book}, faults: []fault{{"s3", 2, outage}}},
		"service after a lookup":  {steps: []step{lookUp, lines, book}, faults: []fault{{"s3", 2, outage}}},
	} {
		t.Run(name, func(t *testing.T) {
			s.source, s.producer = "request", "one"
			w := play(t, s)
			if w.violation != nil || w.refusal != nil || len(w.retried) > 0 {
				t.Fatalf("refusal: %v; retried: %q; %s", w.refusal, w.retried, w.report())
			}
			if calls := w.servers.calls[s.faults[0].at]; calls != 3 {
				t.Errorf("%d calls for two lines and one outage: %s", calls, w.report())
			}
		})
	}
}

// The judge accepts other results at the handler only after the retry of an unfrozen message whose write is in doubt.
func TestJudgeLimitsSupersededWrites(t *testing.T) {
	at := func(receiver, result string, retries int64) arrival {
		d := document{Path: rootPath, Facts: map[string]string{"s1@" + rootPath: result}}
		return arrival{document: d, receiver: receiver, isNew: true, retries: retries}
	}
	inDoubt, confirmed, handled := at("out1", "old", 0), at("out1", "old", 0), at(handler, "new", 1)
	confirmed.confirmed = true
	for name, c := range map[string]struct {
		producer  string
		arrivals  []arrival
		objection string
	}{
		"frozen message":       {"all", []arrival{inDoubt, handled}, "has two results"},
		"no retry":             {"one", []arrival{inDoubt, at(handler, "new", 0)}, "has two results"},
		"confirmed write":      {"one", []arrival{confirmed, handled}, "has two results"},
		"write after handler":  {"one", []arrival{at(handler, "old", 0), at("out1", "new", 1)}, "has two results"},
		"retry with a new key": {"one", []arrival{inDoubt, at("out1", "new", 1), handled}, "twice"},
	} {
		t.Run(name, func(t *testing.T) {
			s := scenario{steps: []step{{kind: clock, name: "s1"}}, producer: c.producer, onError: "handler"}
			if err := judge(s, c.arrivals); err == nil || !strings.Contains(err.Error(), c.objection) {
				t.Errorf("got %v; want an objection with %q", err, c.objection)
			}
		})
	}
}
