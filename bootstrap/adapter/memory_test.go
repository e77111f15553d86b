package adapter_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// What a consumer remembers is there when it is opened again, by this master or the next one, and whatever a returning node had.
func TestMemory(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		var memory *ports.Memory
		var recalled []string
		w.source().opening = func(ctx context.Context) {
			memory = ports.CallOf(ctx).Memory
			recalled = append(recalled, memory.Recall("here"))
		}
		a := w.start(t, workflowText())
		for _, text := range []string{"one", "two"} {
			if err := memory.Remember(t.Context(), "here", text); err != nil {
				t.Error(err)
			}
		}
		_, err := a.StopWorkflows(within(t, time.Minute), "w")
		_, err2 := a.StartWorkflows(within(t, time.Minute), "w")
		old := []ports.Entry{
			entry("understudy//memory/here", cluster.EntryReceived, "", ""), entry(ports.SurvivedMemo, cluster.EntryReceived, "", ""),
		}
		if err := errors.Join(err, err2, a.TakeUp(t.Context(), old), memory.Remember(t.Context(), "here", "three")); err != nil {
			t.Error(err)
		}
		stop(t, a)
		if w.number("mirror released "+ports.SurvivedMemo) > 0 {
			t.Error("it is forgotten who has survived the messages")
		}
		if err := memory.Remember(t.Context(), "here", "four"); err == nil {
			t.Error("it was remembered after the end")
		}
		left := w.inMirror()
		if len(left) != 1 || left[0].WorkflowID != "" || !ports.IsMemo(left[0].MessageID) {
			t.Errorf("%+v", left)
		}
		stop(t, w.start(t, workflowText(), left...))
		if !slices.Equal(recalled, []string{"", "two", "three"}) {
			t.Errorf("%q", recalled)
		}
	})
}

// Without a mirror nothing is remembered, and nobody is told that it is.
func TestNoMemoryWithoutAMirror(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.unmirrored = true
		w.source().opening = func(ctx context.Context) {
			if ports.CallOf(ctx).Memory != nil {
				t.Error("there is one")
			}
		}
		stop(t, w.start(t, workflowText()))
	})
}
