package adapter

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/wait"
)

// An operator corrects a failed message by editing its files in the master's store. The next master has a store of its own, so the master
// copies each correction into the mirror, as a mark. While the mark exists it takes the place of the message's entry. It is removed when a
// service has recorded its result of the corrected message, or when the message has ended.

const (
	// correctionPoll is the least time between two searches of the store for edits. A large store is searched less often.
	correctionPoll = time.Second
	// correctionAtStop bounds the last search, which delays a handover.
	correctionAtStop = 250 * time.Millisecond
)

// correction is the content of a mark: this header as one line of JSON, then the payload.
type correction struct {
	// Edited is the time of the edit, in Unix nanoseconds. Of two corrections the later one counts.
	Edited  int64  `json:"edited"`
	Step    string `json:"step"`
	payload []byte
	// inStore is the time of the edit that this node's store had at the last comparison; 0 if it had none.
	inStore int64
}

// corrections are those of one term, by the ids of their messages. It is safe for concurrent use.
type corrections struct {
	mu sync.Mutex
	// all has a payload only for a correction of an earlier master that is not in this node's store yet.
	all map[string]correction
}

func (c *corrections) get(id string) correction {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[id]
}

// set stores a correction or, with the zero value, forgets one.
func (c *corrections) set(id string, to correction) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all[id] = to; to.Edited == 0 {
		delete(c.all, id)
	}
}

func (c *corrections) ids() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.all))
}

// inheritCorrection notes a mark that another master has written, unless a later correction is known.
func (r *run) inheritCorrection(id string, mark []byte) {
	var c correction
	header, payload, _ := bytes.Cut(mark, []byte("\n"))
	if err := json.Unmarshal(header, &c); err != nil {
		r.Log.Error("the correction of a failed message cannot be read; edit the message again", "message-id", id, "error", err)
		return
	}
	if c.payload = payload; c.Edited > r.corrections.get(id).Edited {
		r.corrections.set(id, c)
	}
}

// applyCorrection gives a record of an earlier term the payload of its correction, if it has one.
func (r *run) applyCorrection(record *flow.Record) {
	if c := r.corrections.get(record.MessageID); c.payload != nil {
		record.Payload, record.Step, record.Correction = c.payload, c.Step, c.Edited
	}
}

// syncCorrection brings the store and the mirror into agreement about the latest correction of a stored message, and returns the message.
// The caller has its claim, and stores w.
func (r *run) syncCorrection(ctx context.Context, w *inflight.Waiting) (ports.Failed, error) {
	id := w.MessageID
	f, err := r.Store.Get(ctx, id)
	if err != nil {
		return f, err
	}
	edited, known := unixNano(f.Edited), r.corrections.get(id)
	if known.payload != nil && known.Edited > edited {
		f.Payload, f.Step, f.Replace = known.payload, known.Step, true
		if err := r.StoreFailed(ctx, f); err != nil {
			w.Payload, w.Step = f.Payload, f.Step
			return f, fmt.Errorf("store the correction of message %s: %w", id, err)
		}
		edited = 0
	}
	c := correction{Edited: max(edited, known.Edited), Step: f.Step, inStore: edited}
	if known.payload == nil && edited != known.inStore {
		c.Edited = max(edited, known.Edited+1) // a file that was restored from a backup has an earlier time
	}
	if edited != 0 && edited != known.inStore {
		r.reportEdit(&f)
	}
	r.corrections.set(id, c)
	if c.Edited == w.Correction || w.StoreOnly || r.Unmirrored || r.Understood() < ports.PartForms { // 0.1.0 takes a mark for a message
		return f, nil
	}
	header, err := json.Marshal(c)
	if err != nil {
		return f, err
	}
	mark := ports.CorrectionPrefix + id
	refused, err := r.writer().Try(ctx, mark, "corrected", func(ctx context.Context) error {
		return ports.WriteMark(ctx, r.Mirror, mark, string(header)+"\n"+string(f.Payload))
	})
	if err != nil {
		return f, err
	}
	if w.Correction = c.Edited; refused != nil {
		r.Log.Warn("the correction of a failed message is on this node only; retry it before the role moves", "message-id", id, "error", refused)
	} else if c.Edited != known.Edited {
		r.Log.Info("the correction of a failed message is in the mirror", "message-id", id)
	}
	return f, nil
}

// reportEdit passes an edit on to the history.
func (r *run) reportEdit(f *ports.Failed) {
	report, u := r.adapter.options.Edited, r.adapter.unit(f.Workflow)
	if report != nil && (u == nil || u.cfg.History != spec.HistoryOff) {
		report(f.MessageID, r.Gate.Term(), slices.MinFunc([]time.Time{f.Edited, time.Now()}, time.Time.Compare))
	}
}

// unixNano returns 0 for the zero time.
func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// watchCorrections mirrors the edits in the store until receiving ends, and once more then.
func (r *run) watchCorrections() {
	store, editable := r.Store.(ports.EditableStore)
	if !editable || r.Unmirrored {
		return
	}
	for pause := time.Duration(0); wait.Sleep(r.Receiving, pause); {
		began := time.Now()
		r.syncCorrections(r.Receiving, store)
		pause = max(correctionPoll, 50*time.Since(began))
	}
	ctx, cancel := context.WithTimeout(r.Work, correctionAtStop)
	defer cancel()
	r.syncCorrections(ctx, store)
}

func (r *run) syncCorrections(ctx context.Context, store ports.EditableStore) {
	edits := store.Edits(ctx)
	for _, id := range slices.AppendSeq(r.corrections.ids(), maps.Keys(edits)) {
		if w, c := r.Table.Get(id), r.corrections.get(id); w.Status == flow.InStore && w.Correction != 0 && w.Correction == c.Edited &&
			c.payload == nil && c.inStore == unixNano(edits[id]) {
			continue
		}
		claim, _ := r.Table.TryClaim(id)
		if claim == nil {
			continue // it is under way
		}
		switch w := r.Table.Get(id); w.Status {
		case flow.InStore:
			_, _ = r.syncCorrection(ctx, &w) // a retry reports what is wrong with the files
			r.Table.Put(w)
		case flow.NotWaiting:
			if r.corrections.get(id).Edited != 0 && r.writer().Release(ctx, ports.CorrectionPrefix+id) == nil {
				r.corrections.set(id, correction{})
			}
		}
		claim.Release()
	}
}
