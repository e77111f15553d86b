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
