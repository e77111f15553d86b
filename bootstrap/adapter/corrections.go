package adapter

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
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

func parseCorrection(mark []byte) (correction, error) {
	header, payload, _ := bytes.Cut(mark, []byte("\n"))
	edit := correction{payload: payload}
	err := json.Unmarshal(header, &edit)
	return edit, err
}

// corrections are those of one term, by the ids of their messages. It is safe for concurrent use.
type corrections struct {
	*run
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

// inherit notes a mark that another master has written, unless a later correction is known.
func (c *corrections) inherit(id string, mark []byte) {
	edit, err := parseCorrection(mark)
	if err != nil {
		c.Log.Error("the correction of a failed message cannot be read; edit the message again", "message-id", id, "error", err)
		return
	}
	if edit.Edited > c.get(id).Edited {
		c.set(id, edit)
	}
}

// apply gives a record of an earlier term the payload of its correction, if it has one.
func (c *corrections) apply(record *flow.Record) {
	if edit := c.get(record.MessageID); edit.payload != nil {
		record.Payload, record.Step, record.Correction = edit.payload, edit.Step, edit.Edited
	}
}

// sync brings the store and the mirror into agreement about the latest correction of a stored message, and returns the message.
// The caller has its claim, and stores w.
func (c *corrections) sync(ctx context.Context, w *inflight.Waiting) (ports.Failed, error) {
	id, known := w.MessageID, c.get(w.MessageID)
	f, err := c.storeWaiting(ctx, w)
	if err == nil && known.payload != nil {
		f, err = c.StoreFailed(ctx, ports.Failed{MessageID: id, Step: known.Step, Payload: known.payload, Edited: time.Unix(0, known.Edited)})
	}
	if err != nil {
		return f, err
	}
	edited := unixNano(f.Edited)
	edit := correction{Edited: max(edited, known.Edited), Step: f.Step, inStore: edited}
	if known.payload == nil && edited != known.inStore {
		edit.Edited = max(edited, known.Edited+1) // a file that was restored from a backup has an earlier time
	}
	if edited != 0 && edited != known.inStore {
		c.reportEdit(ctx, &f)
	}
	c.set(id, edit)
	if edit.Edited == w.Correction || w.StoreOnly || c.Unmirrored || c.Understood() < component.FormatParts { // 0.1.0 takes a mark for a message
		return f, nil
	}
	header, err := json.Marshal(edit)
	if err != nil {
		return f, err
	}
	mark := ports.CorrectionPrefix + id
	refused, err := c.writer().Try(ctx, mark, "corrected", func(ctx context.Context) error {
		return ports.WriteMark(ctx, c.Mirror, mark, string(header)+"\n"+string(f.Payload))
	})
	if err != nil {
		return f, err
	}
	if w.Correction = edit.Edited; refused != nil {
		c.Log.Warn("the correction of a failed message is on this node only; retry it before the role moves", "message-id", id, "error", refused)
	} else if edit.Edited != known.Edited {
		c.Log.Info("the correction of a failed message is in the mirror", "message-id", id)
	}
	return f, nil
}

// reportEdit passes an edit on to the audit trail and the history.
func (c *corrections) reportEdit(ctx context.Context, f *ports.Failed) {
	if audit := c.adapter.options.AuditEdit; audit != nil {
		audit(ctx, f)
	}
	report, u := c.adapter.options.Edited, c.adapter.unit(f.Workflow)
	if report != nil && (u == nil || u.cfg.History != spec.HistoryOff) {
		report(f.MessageID, c.Gate.Term(), slices.MinFunc([]time.Time{f.Edited, time.Now()}, time.Time.Compare))
	}
}

// unixNano returns 0 for the zero time.
func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// watch mirrors the edits in the store until receiving ends, and once more then.
func (c *corrections) watch() {
	if c.Store == nil || c.Unmirrored {
		return
	}
	for pause := time.Duration(0); wait.Sleep(c.Receiving, pause); {
		began := time.Now()
		c.syncAll(c.Receiving)
		pause = max(correctionPoll, 50*time.Since(began))
	}
	ctx, cancel := context.WithTimeout(c.Work, correctionAtStop)
	defer cancel()
	c.syncAll(ctx)
}

func (c *corrections) syncAll(ctx context.Context) {
	edits := c.Store.Edits(ctx)
	ids := slices.AppendSeq(c.ids(), maps.Keys(edits))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if w, edit := c.Table.Get(id), c.get(id); w.Status == flow.InStore && w.Correction != 0 && w.Correction == edit.Edited &&
			edit.payload == nil && edit.inStore == unixNano(edits[id]) {
			continue
		}
		claim, _ := c.Table.TryClaim(id)
		if claim == nil {
			continue // it is under way
		}
		switch w := c.Table.Get(id); w.Status {
		case flow.InStore:
			_, _ = c.sync(ctx, &w) // a retry reports what is wrong with the files
			c.Table.Put(w)
		case flow.NotWaiting:
			if c.get(id).Edited != 0 && c.writer().Release(ctx, ports.CorrectionPrefix+id) == nil {
				c.set(id, correction{})
			}
		}
		claim.Release()
	}
}
