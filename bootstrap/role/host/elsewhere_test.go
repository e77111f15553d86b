package host_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// reconcilingMirror hears from returning nodes what they have finished.
type reconcilingMirror struct {
	*fakeMirror
	found  chan contract.FinishedElsewhere
	hangUp chan error
}

func (m *reconcilingMirror) FinishedElsewhere(ctx context.Context, told func(contract.FinishedElsewhere)) error {
	m.diary.note("finished asked")
	for {
		select {
		case found := <-m.found:
			told(found)
		case err := <-m.hangUp:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// concludingWorkload has one message that was given to a receiver already.
type concludingWorkload struct {
	*fakeWorkload
	err error
}

func (w *concludingWorkload) FinishedElsewhere(_ context.Context, node string, ids []string) (out adapter.Concluded, err error) {
	w.diary.note("conclude %q of %s", ids, node)
	for _, id := range ids {
		if id == "produced" {
			out.Twice = append(out.Twice, id)
		} else {
			out.Dropped = append(out.Dropped, id)
		}
	}
	return out, w.err
}

// A node comes back that has finished what is in flight here: the workload leaves it alone, and the report names what came
// twice.
func TestNodeReportsWhatAReturningNodeHadFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var workload *concludingWorkload
		s := setStage(t, true, func(w *fakeWorkload) (host.Workload, error) {
			if workload == nil {
				workload = &concludingWorkload{fakeWorkload: w}
			}
			return workload, nil
		}, func(*stage, *host.Options) {})
		m := &reconcilingMirror{fakeMirror: s.mirror, found: make(chan contract.FinishedElsewhere), hangUp: make(chan error)}
		s.node.MirrorUp(m)
		synctest.Wait()
		s.failover.promote(term7)
		s.expect(t, "lead 7:a", "start term=7:a in-flight=1", "finished asked")
		s.reported()
		finished := func(ids ...string) (out []contract.FinishedMessage) {
			for _, id := range ids {
				out = append(out, contract.FinishedMessage{MessageID: id})
			}
			return out
		}
		m.found <- contract.FinishedElsewhere{
			NodeID: "b", InFlight: finished("waits", "produced"), Twice: finished("both"), TwiceCount: 4, Unknown: 3,
		}
		s.expect(t, `conclude ["waits" "produced"] of b`)
		changes := s.reported()
		if len(changes) != 1 || changes[0].What != host.Returned || changes[0].Term != "7:a" || changes[0].Returned == nil {
			t.Fatalf("reported %+v", changes)
		}
		r := *changes[0].Returned
		if r.From != "b" || r.DroppedCount != 1 || r.TwiceCount != 5 || r.Unknown != 3 ||
			!slices.Equal(r.Dropped, []string{"waits"}) || !slices.Equal(r.Twice, []string{"produced", "both"}) {
			t.Errorf("reported %+v", r)
		}

		// Nothing of it is in flight here: there is nothing to do, and something to say. Who fails is said, too.
		workload.err = errors.New("no")
		var many []contract.FinishedMessage
		for i := range 300 {
			many = append(many, finished(fmt.Sprint(i))...)
		}
		m.found <- contract.FinishedElsewhere{NodeID: "c", Twice: many, TwiceCount: 5000}
		s.expect(t)
		changes = s.reported()
		if len(changes) != 1 || len(changes[0].Returned.Twice) != 100 || changes[0].Returned.TwiceCount != 5000 {
			t.Errorf("reported %+v", changes)
		}
		m.hangUp <- fmt.Errorf("cachesync: %w", contract.ErrNotServed)
		s.expect(t)
		s.end(t)
	})
}
