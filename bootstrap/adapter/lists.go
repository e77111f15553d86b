package adapter

import (
	"cmp"
	"context"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
)

// This file connects the state of the setting changes, which package lists keeps, with the mirror and the messages of a term.

// addChanges applies that setting, if the workflow has it.
func (b *builder) addChanges(w *worker.Workflow) baseline.Identity {
	if w.Config.Consumer.Changes == nil {
		return baseline.Identity{}
	}
	w.Policy.Errors.Whole = true // or a dropped part would leave its change looking delivered
	return b.factory.Inspect(w.Config.Consumer).List
}

// inheritLists passes on the memos with which the term has begun. If the mirror is incomplete, it makes all their keys unsure.
func (r *run) inheritLists(ctx context.Context, entries []ports.Entry) error {
	doubted := map[string]bool{}
	for i := range entries {
		doubt, isPiece := lists.DoubtMemo(entries[i].MessageID)
		if !isPiece || r.Lists == nil {
			continue
		}
		r.Lists.Inherit(entries[i].MessageID, entries[i].Payload)
		if r.Incomplete && !doubted[doubt] {
			doubted[doubt] = true
			r.Lists.Inherit(doubt, nil)
			if _, err := r.writer().Write(ctx, ports.NewMemo(doubt, "")); err != nil {
				return err
			}
		}
	}
	return nil
}

// adoptLists passes on the memos of a returning master, and returns its entries without the changes that only it had. Those could replace
// newer values. Their keys are unsure, or have been sent again since.
func (r *run) adoptLists(ctx context.Context, entries []ports.Entry) (rest []ports.Entry, _ error) {
	for _, e := range entries {
		if r.Lists != nil {
			r.Lists.Inherit(e.MessageID, e.Payload)
		}
		discarded, err := r.discardChange(ctx, &e)
		if err != nil {
			return nil, err
		}
		if !discarded {
			rest = append(rest, e)
		}
	}
	return rest, nil
}

func (r *run) discardChange(ctx context.Context, e *ports.Entry) (bool, error) {
	if !lists.IsChange(e.MessageID) {
		return false, nil
	}
	claim, _ := r.Table.TryClaim(e.MessageID)
	if claim == nil {
		return false, nil
	}
	defer claim.Release()
	if r.Table.Get(e.MessageID).Status != flow.NotWaiting {
		return false, nil
	}
	r.Log.Info("a change that only a returning node had is replaced by the value in a later list", "workflow", e.WorkflowID, "message-id", e.MessageID)
	if e.State == cluster.EntryHeld { // the store of that node has it too, and must learn that it has ended
		_, err := r.writer().Drop(ctx, e.MessageID)
		return true, err
	}
	return true, r.writer().Release(ctx, e.MessageID) // its id may be about to be offered again
}

// listEngine implements lists.Engine.
type listEngine struct{ run *run }

func (e listEngine) Identities() map[string]baseline.Identity {
	identities := map[string]baseline.Identity{}
	for _, u := range e.run.adapter.units() {
		if w := u.shown.Load(); w.Config.Consumer.Changes != nil {
			identities[w.Config.ID] = w.list
		}
	}
	return identities
}

func (e listEngine) Put(ctx context.Context, id string, data []byte) error {
	_, err := e.run.writer().Write(ctx, cluster.Op{Kind: cluster.OpReceived, MessageID: id, Payload: data})
	return err
}

func (e listEngine) Delete(ctx context.Context, ids []string) error {
	ops := make([]cluster.Op, len(ids))
	for i, id := range ids {
		ops[i] = ports.Change(cluster.OpReleased, id)
	}
	_, err := e.run.writer().Try(ctx, ops...)
	return err
}

func (e listEngine) Waiting(workflow string) []string {
	return slices.DeleteFunc(e.run.Table.Pending(workflow, flow.Leftover), func(id string) bool { return !lists.IsChange(id) })
}

func (e listEngine) InFlight(id string) (found bool) {
	e.run.Table.One(id, func(string, *inflight.Waiting, inflight.Owner) { found = true })
	return found
}

// Outcome reads the tag of the receipt. A change is its own alias, so the tag loses its Content unless the change is delivered.
func (e listEngine) Outcome(ctx context.Context, id string) (baseline.Outcome, error) {
	if err := e.run.Halted(); err != nil || e.run.Receipt == nil {
		return baseline.Unknown, err
	}
	receipt, err := e.run.Receipt(ctx, id)
	switch tag := idtag.Of(receipt); {
	case tag.Content != "":
		return baseline.Delivered, err
	case tag.Kind != 0:
		return baseline.Undelivered, err
	case e.run.Receiving.Err() != nil: // a message that is left for the next master is no longer in the table
		return baseline.Unknown, ports.ErrStopping
	}
	finished, unread := history(e).Finished(ctx, id)
	if finished { // the mirror has dropped its receipt, and would skip a change with the same id
		return baseline.Undelivered, err
	}
	return baseline.Unknown, cmp.Or(err, unread)
}
