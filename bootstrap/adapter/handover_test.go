package adapter_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
)

func TestMessageLeavesBetweenItsParts(t *testing.T) {
	for name, test := range map[string]struct {
		alone, refused, onlyWorkflow bool
		want                         time.Duration
	}{
		"a standby has its progress":           {},
		"no standby is in sync":                {alone: true, want: time.Minute},
		"the mirror has refused its progress":  {refused: true, want: time.Minute},
		"the workflow may get other receivers": {onlyWorkflow: true, want: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.source().put("m")
				w.factory.services["s"] = twice
				w.plan("produce files/w/producer m2 as m!0.2", errors.New("down"))
				text := workflowText("services: [{id: s, do: x}]", "retry: {max: 3, delay: 10m, max-delay: 10m}")
				a := w.build(t, text)
				run := ports.Run{Gate: w, Mirror: mirror{w}, Shared: func() bool { return !test.alone }}
				if test.refused {
					run.Mirror = withoutMemos{run.Mirror}
				}
				if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), run)); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				began := time.Now()
				var err error
				if test.onlyWorkflow {
					_, err = a.StopWorkflows(within(t, time.Minute), "w")
				} else {
					err = a.Stop(within(t, time.Minute))
				}
				if _, left := w.entries["m"]; err != nil || !left || time.Since(began) != test.want {
					t.Errorf("the stop took %s, want %s: %v, in %q", time.Since(began), test.want, err, w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// Progress would clear the alarm of a workflow whose receiver is still down.
func TestPartsOfThePreviousMasterAreNoProgress(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.shared, w.factory.codec = true, envelopeCodec{}
		w.source().put("m")
		w.factory.services["s"] = twice
		down := errors.New("down")
		w.plan("produce files/w/producer m2 as m!0.2", down)
		w.plan("produce files/w/producer m2 as m!0.2 possible-duplicate=true", down)
		text := workflowText("services: [{id: s, do: x}]", "retry: {max: 3, delay: 10m, max-delay: 10m}")
		expectProgress := func(a *adapter.Adapter, after time.Duration, want bool) {
			t.Helper()
			time.Sleep(after)
			if got := adapter.Measure(a, nil)[0].Progressed; got != want {
				t.Errorf("Progressed is %v after %q", got, w.calls())
			}
		}
		first := w.start(t, text)
		expectProgress(first, time.Minute, true)
		stop(t, first)
		next := w.start(t, text, w.inMirror()...)
		expectProgress(next, time.Minute, false)
		expectProgress(next, time.Hour, true)
		stop(t, next)
	})
}

// withoutMemos is a mirror that refuses memos, and so the notes of messages.
type withoutMemos struct{ ports.Mirror }

func (m withoutMemos) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	for _, op := range ops {
		if ports.IsMemo(op.MessageID) {
			refusals := slices.Repeat([]ports.CommitResult{{Err: ports.ErrRefused}}, len(ops))
			return func(context.Context) []ports.CommitResult { return refusals }
		}
	}
	return m.Mirror.Commit(ctx, ops)
}

func TestSoundWorkflowWorksWhileAHandoverWaits(t *testing.T) {
	const text = `adapter:
  id: orders
  channels:
  - id: files
    workflows:
    - {id: w, consumer: {list: {}}, services: [{id: job, do: x}], producer: {out: {}}}
    - {id: sound, consumer: {list: {}}, producer: {out: {}}}
`
	const timeout = 30 * time.Second
	for _, job := range []time.Duration{20 * time.Second, time.Hour} {
		scenario(t, func(t *testing.T, w *world) {
			w.shared = true
			w.factory.services["job"] = func(ctx context.Context, b *batch) ([]ports.Batch, error) {
				wait.Sleep(ctx, job)
				return []ports.Batch{b}, ctx.Err()
			}
			sound := newConsumer(w)
			w.factory.consumers["orders/files/sound/consumer"] = sound
			w.source().put("slow")
			a := w.start(t, text)
			synctest.Wait()
			time.AfterFunc(15*time.Second, func() {
				sound.put("quick")
				w.source().put("later")
			})
			began := time.Now()
			interrupted := a.DrainSlow(t.Context(), timeout)
			if err := a.Stop(within(t, timeout)); err != nil || time.Since(began) != min(job, timeout) {
				t.Errorf("with a job of %s, the handover took %s: %v", job, time.Since(began), err)
			}
			_, left := w.entries["slow"]
			if interrupted != (job > timeout) || left != interrupted || !w.done["quick"] || w.done["later"] {
				t.Errorf("with a job of %s, interrupted is %v, in %q", job, interrupted, w.calls())
			}
			stop(t, a)
		})
	}
}
