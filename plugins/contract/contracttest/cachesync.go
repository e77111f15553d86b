package contracttest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

func runCacheSync(t *testing.T, start func(t testing.TB) node) {
	term := contract.Term{Number: 1, Node: "fake"}

	t.Run("configure says where it is", func(t *testing.T) {
		n := configured(t, start)
		status, err := n.CacheSync.Status(within(t))
		if err != nil {
			t.Fatal(err)
		}
		if status.NodeID != "fake" || !strings.Contains(status.Address, ":") {
			t.Errorf("status %+v, want this node's id and host:port", status)
		}
	})

	t.Run("a mirror that does not lead commits nothing", func(t *testing.T) {
		n := configured(t, start)
		if got := n.commit(t, term, received("m1")); got != contract.NotLeading {
			t.Errorf("before Lead: %v", got)
		}
		n.lead(t, term)
		if got := n.commit(t, contract.Term{Number: 1, Node: "other"}, received("m1")); got != contract.NotLeading {
			t.Errorf("in another term: %v", got)
		}
		if _, err := n.CacheSync.Follow(within(t)); err != nil {
			t.Fatal(err)
		}
		if got := n.commit(t, term, received("m1")); got != contract.NotLeading {
			t.Errorf("after Follow: %v", got)
		}
	})

	t.Run("the life of a message", func(t *testing.T) {
		n := configured(t, start)
		n.lead(t, term)
		steps := []contract.Op{
			received("m1"),
			{Kind: contract.OpStepped, MessageID: "m1", Step: "stamp", Payload: []byte("changed"), Time: now()},
			{Kind: contract.OpProducing, MessageID: "m1", Time: now()},
			{Kind: contract.OpDone, MessageID: "m1", Time: now()},
		}
		for _, op := range steps {
			if got := n.commit(t, term, op); got != contract.Committed {
				t.Fatalf("op %d: %v", op.Kind, got)
			}
		}
		if got := n.commit(t, term, received("m1")); got != contract.DoneBefore {
			t.Errorf("the same message again: %v, want DoneBefore", got)
		}
	})

	t.Run("the next term finds what was in flight", func(t *testing.T) {
		n := configured(t, start)
		n.lead(t, term)
		large := bytes.Repeat([]byte("x"), 1<<20)
		for i := range 5 {
			op := received(fmt.Sprint("m", i))
			op.Payload = large
			if got := n.commit(t, term, op); got != contract.Committed {
				t.Fatal(got)
			}
		}
		stepped := contract.Op{Kind: contract.OpStepped, MessageID: "m3", Step: "stamp", Time: now()}
		n.CacheSync.Commit(t.Context(), term, stepped, true, nil)
		if got := n.commit(t, term, contract.Op{Kind: contract.OpProducing, MessageID: "m3", Time: now()}); got != contract.Committed {
			t.Fatal(got)
		}
		lead := n.lead(t, contract.Term{Number: 2, Node: "fake"})
		if len(lead.Entries) != 5 {
			t.Fatalf("%d entries in flight, want 5", len(lead.Entries))
		}
		for _, entry := range lead.Entries {
			if !bytes.Equal(entry.Payload, large) {
				t.Errorf("%s came back with %d bytes", entry.MessageID, len(entry.Payload))
			}
			producing := entry.MessageID == "m3"
			if entry.PossibleDuplicate != producing || (entry.Step == "stamp") != producing {
				t.Errorf("%s: step %q, possible duplicate %v", entry.MessageID, entry.Step, entry.PossibleDuplicate)
			}
		}
	})

	t.Run("a Lister has everything, with payloads one by one", func(t *testing.T) {
		n := configured(t, start)
		lister, ok := n.CacheSync.(contract.Lister)
		if !ok {
			t.Skip("it does not list what it holds")
		}
		if list, err := lister.Entries(within(t), ""); errors.Is(err, contract.ErrNotServed) {
			t.Skip("it does not list what it holds")
		} else if err != nil || len(list.Entries) != 0 || list.State.Leading {
			t.Fatalf("before anything came in: %+v, %v", list, err)
		}
		n.lead(t, term)
		const messages = 3000 // more than fit into one response
		for i := range messages {
			op := received(fmt.Sprintf("m%04d", i))
			n.CacheSync.Commit(t.Context(), term, op, true, nil)
		}
		last := contract.Op{Kind: contract.OpHeld, MessageID: "m0007", Reason: "an operator has to decide", Time: now()}
		if got := n.commit(t, term, last); got != contract.Committed {
			t.Fatal(got)
		}
		list, err := lister.Entries(within(t), "")
		if err != nil || len(list.Entries) != messages || !list.State.Leading || list.State.Position.Term != term || list.MasterID != "fake" {
			t.Fatalf("%d entries in state %+v of %s, %v; want %d of the leading node", len(list.Entries), list.State, list.MasterID, err, messages)
		}
		for i, e := range list.Entries {
			if id := fmt.Sprintf("m%04d", i); e.MessageID == "" || e.Payload != nil || e.PayloadBytes != uint64(len("payload of "+id)) || e.WorkflowID != "w" || e.Position.Term != term {
				t.Fatalf("entry %d: %+v, want one without payload and with its size", i, e)
			}
		}
		one, err := lister.Entries(within(t), "m0007")
		if err != nil || len(one.Entries) != 1 || string(one.Entries[0].Payload) != "payload of m0007" || one.Entries[0].State != contract.EntryHeld ||
			one.Entries[0].Reason != last.Reason {
			t.Errorf("one message: %+v, %v", one, err)
		}
		if none, err := lister.Entries(within(t), "nobody"); err != nil || len(none.Entries) != 0 {
			t.Errorf("a message that is not in flight: %+v, %v", none, err)
		}
	})

	t.Run("a Finisher says which messages have come to their end", func(t *testing.T) {
		n := configured(t, start)
		finisher, ok := n.CacheSync.(contract.Finisher)
		if !ok {
			t.Skip("it does not say that")
		}
		ids := []string{"done", "held", "unknown"}
		if finished, held, err := finisher.Finished(within(t), ids, contract.HeldMessages{}); errors.Is(err, contract.ErrNotServed) {
			t.Skip("it does not say that")
		} else if err != nil || len(finished) != 0 || len(held.IDs) != 0 {
			t.Fatalf("before anything came in: %v, %v, %v", finished, held, err)
		}
		n.lead(t, term)
		for _, id := range ids[:2] {
			n.commit(t, term, received(id))
			n.commit(t, term, contract.Op{Kind: contract.OpHeld, MessageID: id, Reason: "an operator has to decide", Time: now()})
		}
		_, before, err := finisher.Finished(within(t), ids, contract.HeldMessages{})
		if err != nil || !slices.Equal(before.IDs, ids[:2]) || before.Position.Term != term {
			t.Fatalf("two are held: %v, %v", before, err)
		}
		n.commit(t, term, contract.Op{Kind: contract.OpDone, MessageID: "done", Time: now()})
		finished, held, err := finisher.Finished(within(t), ids, before)
		if err != nil || !slices.Equal(finished, ids[:1]) || !slices.Equal(held.IDs, ids[1:2]) {
			t.Errorf("finished %v, held %v, %v", finished, held, err)
		}
	})

	t.Run("nonsense is refused and harms nobody", func(t *testing.T) {
		n := configured(t, start)
		n.lead(t, term)
		if got := n.commit(t, term, contract.Op{Kind: contract.OpDone, MessageID: "nobody", Time: now()}); got != contract.Invalid {
			t.Errorf("done of an unknown message: %v, want Invalid", got)
		}
		if got := n.commit(t, term, received("m1")); got != contract.Committed {
			t.Errorf("after it: %v", got)
		}
	})

	t.Run("an Adopter reports until it is stopped", func(t *testing.T) {
		n := configured(t, start)
		adopter, ok := n.CacheSync.(contract.Adopter)
		if !ok {
			t.Skip("it takes nothing over from returning nodes")
		}
		ctx, cancel := context.WithCancel(within(t))
		ended := make(chan error, 1)
		go func() {
			ended <- adopter.Adopted(ctx, func(entries []contract.Entry) { t.Errorf("nobody has returned, but it adopts %+v", entries) })
		}()
		n.lead(t, term)
		cancel()
		if err := <-ended; err != nil && !isContextError(err) && !errors.Is(err, contract.ErrNotServed) {
			t.Errorf("adopted ended with %v", err)
		}
	})

	t.Run("a Reconciler reports until it is stopped", func(t *testing.T) {
		n := configured(t, start)
		reconciler, ok := n.CacheSync.(contract.Reconciler)
		if !ok {
			t.Skip("it does not ask")
		}
		ctx, cancel := context.WithCancel(within(t))
		ended := make(chan error, 1)
		go func() {
			ended <- reconciler.FinishedElsewhere(ctx, func(found contract.FinishedElsewhere) { t.Errorf("nobody has returned, but it says %+v", found) })
		}()
		n.lead(t, term)
		cancel()
		if err := <-ended; err != nil && !isContextError(err) && !errors.Is(err, contract.ErrNotServed) {
			t.Errorf("it ended with %v", err)
		}
	})

	t.Run("watch tells the last state", func(t *testing.T) {
		n := configured(t, start)
		ctx, cancel := context.WithCancel(within(t))
		defer cancel()
		states, ended := make(chan contract.MirrorState), make(chan error, 1)
		go func() {
			ended <- n.CacheSync.Watch(ctx, func(s contract.MirrorState) {
				select {
				case states <- s:
				case <-ctx.Done():
				}
			})
		}()
		if first := <-states; first.Leading {
			t.Errorf("it leads without having been told: %+v", first)
		}
		n.lead(t, term)
		for !(<-states).Leading {
		}
		cancel()
		if err := <-ended; err != nil && !isContextError(err) {
			t.Errorf("watch ended with %v", err)
		}
	})
}

func configured(t testing.TB, start func(t testing.TB) node) node {
	t.Helper()
	n := start(t)
	config := contract.MirrorConfig{
		// A mirror on servers of others may outlive its process, and each test begins with an empty one.
		NodeID: "fake", Cluster: "contracttest-" + rand.Text(), DataDir: t.TempDir(), Properties: n.config.Properties,
	}
	info, err := n.CacheSync.Configure(within(t), config)
	if err != nil {
		t.Fatal(err)
	}
	if info.Name == "" || info.Version == "" || !strings.Contains(info.Address, ":") {
		t.Errorf("configure answered %+v, want name, version and host:port", info)
	}
	t.Cleanup(func() {
		if err := n.CacheSync.Shutdown(context.Background()); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	return n
}

func (n node) lead(t testing.TB, term contract.Term) contract.Lead {
	t.Helper()
	lead, err := n.CacheSync.Lead(within(t), term)
	if err != nil {
		t.Fatal(err)
	}
	if term.Less(lead.Sealed.Term) {
		t.Errorf("sealed in term %s, want an earlier one than %s", lead.Sealed.Term, term)
	}
	return lead
}

func (n node) commit(t testing.TB, term contract.Term, op contract.Op) contract.CommitResult {
	t.Helper()
	settled := make(chan contract.CommitResult, 1)
	n.CacheSync.Commit(t.Context(), term, op, false, func(result contract.CommitResult, err error) {
		if err != nil && result == 0 {
			t.Errorf("commit %s: %v", op.MessageID, err)
		}
		settled <- result
	})
	return <-settled
}

func received(id string) contract.Op {
	return contract.Op{Kind: contract.OpReceived, MessageID: id, WorkflowID: "w", Payload: []byte("payload of " + id), Time: now()}
}

// now has the resolution of the wire.
func now() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }
