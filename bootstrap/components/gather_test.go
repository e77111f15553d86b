package components_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/components"
)

// A message that was given up while it waited for its batch is not in that batch, and does not count towards it.
func TestBatchLacksWhatWasGivenUp(t *testing.T) {
	receiver := newFussy(t)
	output := producer(t, factory(t, components.Options{}),
		"http_client: {url: '"+receiver.url+"', batching: {count: 3, processors: [{archive: {format: concatenate}}]}}")
	must(t, output.Open(t.Context()))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	waits := &waitingContext{Context: within(t), waiting: make(chan struct{})}
	first := make(chan error)
	go func() { first <- output.Produce(waits, batch("a")) }()
	<-waits.waiting
	if err := output.Produce(ended, batch("x")); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	must(t, errors.Join(output.Produce(within(t), batch("b", "c")), <-first, output.Close(within(t))))
	if taken, _ := receiver.seen(); taken != "abc" {
		t.Errorf("the receiver has %q", taken)
	}
}

// waitingContext tells when a call begins to wait for it.
type waitingContext struct {
	context.Context
	waiting chan struct{}
	once    sync.Once
}

func (c *waitingContext) Done() <-chan struct{} {
	c.once.Do(func() { close(c.waiting) })
	return c.Context.Done()
}

// The failed parts of a batch are repeated before the next batch is sent.
func TestBatchIsRepeatedInItsPlace(t *testing.T) {
	receiver := newFussy(t)
	w := run(t, workflow("retry: {max: 5, delay: 1ms}",
		`consumer: {generate: {mapping: 'root = ["a", "slow", "bad", "b", "c", "d"].index(counter() - 1)', count: 6, interval: ""}}`,
		"producer: {http_client: {url: '"+receiver.url+"', retries: 0, batching: {count: 3}}}"))
	<-w.Done()
	receiver.mu.Lock()
	defer receiver.mu.Unlock()
	if got, account := strings.Join(receiver.taken, " "), w.Status().Workflows[0].Account; got != "a slow b c d" || account.Stored != 1 {
		t.Errorf("the receiver has %q; %+v", got, account)
	}
}

// A stop sends the rest of a batch, although the next master could.
func TestRestOfABatchAtAStop(t *testing.T) {
	for range 10 { // it used to be left to chance
		receiver := newFussy(t)
		w := run(t, workflow(`consumer: {generate: {mapping: 'root = "a"', interval: 1h}}`,
			"producer: {http_client: {url: '"+receiver.url+"', batching: {count: 3}}}"))
		w.eventually(t, "the message", func() bool { return w.Status().Workflows[0].Account == stats.Account{Received: 1, InFlight: 1} })
		must(t, w.Stop(within(t)))
		if taken, _ := receiver.seen(); taken != "a" {
			t.Fatalf("the receiver has %q\n%s", taken, w.log.String())
		}
	}
}

// A batching that the workflow cannot fill is warned of.
func TestInnerBatchingIsWarnedOf(t *testing.T) {
	const resources = "adapter:\n  resources:\n    output_resources: [{label: r, broker: {outputs: [{drop: {}}], batching: {count: 3}}}]\n"
	for text, want := range map[string]bool{
		"broker: {outputs: [{drop: {}}], batching: {count: 3}}":                           false,
		"fallback: [{broker: {outputs: [{drop: {}}], batching: {count: 3}}}]":             true,
		"fallback: [{broker: {outputs: [{drop: {}}], batching: {count: 3, period: 1s}}}]": false,
		"resource: r": true,
	} {
		file := workflow("consumer: {generate: {mapping: root = 1}}", "producer: {"+text+"}")
		cfg, made, err := configure(t, t.TempDir(), strings.Replace(file, "adapter:\n", resources, 1), components.Options{})
		must(t, err)
		if _, warnings := made.Survey(cfg.Specs); (len(warnings) == 1 && strings.Contains(warnings[0].Error(), "batching gets at most")) != want {
			t.Errorf("%s: warned of %v", text, warnings)
		}
	}
}

// After a takeover a message may be in a batch with others. A receiver that remembers keys must not take that for the batch of before.
func TestKeyOfABatchHasAllItsMessages(t *testing.T) {
	for _, options := range []string{"batching: {count: 2, processors: [{archive: {format: lines}}]}", "batch_as_multipart: true, batching: {count: 2}"} {
		receiver := newFussy(t)
		output := producer(t, factory(t, components.Options{}), "http_client: {url: '"+receiver.url+"', "+options+"}")
		must(t, output.Open(t.Context()))
		for _, second := range []string{"b", "c", "b"} {
			waits := &waitingContext{Context: within(t), waiting: make(chan struct{})}
			first := make(chan error)
			go func() { first <- output.Produce(waits, repeated("a", "a")) }()
			<-waits.waiting
			must(t, errors.Join(output.Produce(within(t), repeated(second, second)), <-first))
		}
		must(t, output.Close(within(t)))
		different := map[string]bool{}
		_, keys := receiver.seen()
		for _, used := range keys {
			for _, key := range used {
				different[key] = true
			}
		}
		if len(different) != 2 {
			t.Errorf("%s: keys %v, want two", options, different)
		}
	}
}

// The processors of a batching may reorder its messages. The refused one is stored all the same, and no other in its place.
func TestRefusalInAReorderedBatch(t *testing.T) {
	receiver := newFussy(t)
	w := run(t, workflow("message-id: content()",
		`consumer: {generate: {mapping: 'root = ["a", "bad", "c"].index(counter() - 1)', count: 3, interval: ""}}`,
		"producer: {http_client: {url: '"+receiver.url+`', batching: {count: 3, processors: [{group_by: [{check: 'content() == "bad"'}]}]}}}`))
	<-w.Done()
	stored, err := w.store.List(t.Context())
	must(t, err)
	if len(stored) != 1 || !strings.HasSuffix(stored[0].MessageID, "@bad") {
		t.Errorf("stored: %+v", stored)
	}
}

// A batch without a period is sent when no more messages can come to fill it.
func TestBatchThatCannotFillUp(t *testing.T) {
	const output = "{broker: {outputs: [{file: {path: DIR/out}}], batching: {byte_size: 1000000}}}"
	for name, test := range map[string]struct {
		lines int
		rest  []string
	}{
		"all-workers-wait": {1024, []string{"producer: " + output}},
		"on-error":         {2, []string{"producer: {reject: never}", "on-error: " + output}},
	} {
		t.Run(name, func(t *testing.T) {
			consumer := fmt.Sprintf(`consumer: {generate: {mapping: root = 1, count: %d, interval: ""}}`, test.lines)
			w := run(t, workflow(append(test.rest, consumer)...))
			w.eventually(t, "all lines", func() bool { return len(w.lines()) == test.lines })
		})
	}
}

// In a batching inside of another output, too, a key does not depend on the neighbours of a message, and stands for all that is sent.
func TestKeysInAnInnerBatch(t *testing.T) {
	for _, processors := range []string{"", "{archive: {format: lines}}"} {
		receiver := newFussy(t)
		output := producer(t, factory(t, components.Options{}),
			"fallback: [{http_client: {url: '"+receiver.url+"', batching: {count: 2, processors: ["+processors+"]}}}]")
		must(t, output.Open(t.Context()))
		for _, pair := range []string{"ab", "bc", "ca", "ad", "db", "cd"} { // whatever the order in a pair, an id is first more than once
			first := make(chan error)
			go func() { first <- output.Produce(within(t), repeated(pair[:1], pair[:1])) }()
			must(t, errors.Join(output.Produce(within(t), repeated(pair[1:], pair[1:])), <-first))
		}
		must(t, output.Close(within(t)))
		receiver.checkKeys(t)
	}
}
