//go:build unix

package e2e_test

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// A stream takes a retried message and does not answer, and the master is killed. An edit would deliver the message twice, so the next
// master has to say that the receiver may have it. An unchanged retry is recognised.
func TestInterruptedRetryIsReported(t *testing.T) {
	t.Parallel()
	binaries(t) // or skip
	b := newBroker(t, 2*time.Minute)
	b.configureOut(t, jetstream.StreamConfig{MaxMsgSize: 10})
	c := newCluster(t, cluster.Options{Adapter: fmt.Sprintf(`adapter:
  id: e2e
  on-error: store
  channels:
    - id: nats
      workflows:
        - id: in-to-out
          consumer: {jetstream: {url: %[1]q, stream: IN, durable: work}}
          producer: {jetstream: {url: %[1]q, stream: OUT, subject: out.done, timeout: 5m}}
`, b.url)}.Recommended())
	first := up(t, c)
	if _, err := b.js.Publish(t.Context(), "in.x", []byte("too large for the stream")); err != nil {
		t.Fatal(err)
	}
	id := waiting(t, first, 1)[0].MessageID
	b.acknowledged(t)
	expectReceiverMayHave(t, first, id, false)

	out := b.configureOut(t, jetstream.StreamConfig{NoAck: true})
	var retrying sync.WaitGroup
	retrying.Go(func() { _, _ = first.Command(t.Context(), "failed", "retry", id) }) // it fails with its node
	eventually(t, "the stream has the message", func() error {
		_, err := out.GetLastMsgForSubject(t.Context(), "out.done")
		return err
	})
	b.configureOut(t, jetstream.StreamConfig{})
	first.Kill()
	retrying.Wait()

	second := settled(t, c)
	waiting(t, second, 1)
	expectReceiverMayHave(t, second, id, true)
	if text, err := second.Command(within(t), "failed", "retry", id); err != nil || !strings.Contains(text, ": done") {
		t.Errorf("retry: %s, %v", text, err)
	}
	if info, err := out.Info(within(t)); err != nil || info.State.Msgs != 1 {
		t.Errorf("want one message in the stream: %+v, %v", info, err)
	}
	stop(t, c)
}

// A stream takes a message and does not answer. The repeat comes after the stream has forgotten the key, so it needs the mark.
func TestLateRepeatIsMarked(t *testing.T) {
	t.Parallel()
	binaries(t) // or skip
	const window = 100 * time.Millisecond
	for name, story := range map[string]struct {
		workflow, timeout, command string
		kill                       bool
	}{
		"release": {"on-takeover: hold", "5m", "inflight release --all", true},
		"retry":   {"on-error: store\n          retry: {timeout: 900ms}", "1s", "failed retry --all", false},
		"outage":  {"", "1s", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBroker(t, window)
			c := newCluster(t, cluster.Options{Adapter: fmt.Sprintf(`adapter:
  id: e2e
  channels:
    - id: nats
      workflows:
        - id: in-to-out
          %s
          consumer: {jetstream: {url: %[2]q, stream: IN, durable: work, ack-wait: 2s}}
          producer: {jetstream: {url: %[2]q, stream: OUT, subject: out.done, timeout: %s, duplicate-window: %s}}
          services: [{mapping: root = content().uppercase()}]
`, story.workflow, b.url, story.timeout, window)}.Recommended())
			master := up(t, c)
			out := b.configureOut(t, jetstream.StreamConfig{NoAck: true, Duplicates: window})
			_, err := b.js.Publish(t.Context(), "in.x", []byte("message-0"))
			check(t, err)
			eventually(t, "the stream has the message", func() error {
				_, err := out.GetMsg(t.Context(), 1)
				return err
			})
			if story.kill {
				b.configureOut(t, jetstream.StreamConfig{Duplicates: window}) // the next master would refuse a silent stream
				master.Kill()
				master = settled(t, c)
			}
			if story.command != "" {
				waiting(t, master, 1)
			}
			<-time.After(10 * window)
			b.configureOut(t, jetstream.StreamConfig{Duplicates: window})
			if story.command != "" {
				_, err := master.Command(within(t), strings.Fields(story.command)...)
				check(t, err)
			}
			b.acknowledged(t)
			stop(t, c)
			if got := b.count(t, 1); got.twice == 0 || got.marked != got.twice {
				t.Errorf("%d repeats, %d of them marked; want at least one, and all marked", got.twice, got.marked)
			}
		})
	}
}

// configureOut replaces the settings of the stream OUT.
func (b *broker) configureOut(t *testing.T, config jetstream.StreamConfig) jetstream.Stream {
	t.Helper()
	config.Name, config.Subjects = "OUT", []string{"out.>"}
	stream, err := b.js.UpdateStream(within(t), config)
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

func expectReceiverMayHave(t *testing.T, node *cluster.Node, id string, want bool) {
	t.Helper()
	text, err := node.Command(within(t), "failed", "show", id)
	if err != nil || !regexp.MustCompile(fmt.Sprintf(`a receiver may have it:? +%t`, want)).MatchString(text) {
		t.Errorf("want that a receiver may have it: %t; %s says %s, %v", want, node.ID, text, err)
	}
}
