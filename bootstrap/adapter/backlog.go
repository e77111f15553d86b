package adapter

import (
	"maps"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
)

// A takeover does not wait for a large number of failed messages. They are a ports.Backlog, which a second takeover loads: after the
// workflows have started, or earlier if one of its ids is needed.

// deferBacklog prepares that second takeover, and returns the entries that are left for the first.
func (t *takeover) deferBacklog(entries []ports.Entry) (rest []ports.Entry) {
	var marks []ports.Entry
	backlog, late := t.Backlog, &takeover{run: t.run}
	t.late = late
	t.table.Defer(backlog.Families, backlog.Counts, func(table *inflight.Table) {
		loaded, err := backlog.Load(late.Work)
		if err != nil {
			late.Cancel(ports.ErrGateShut) // before any worker continues with an incomplete table
			return
		}
		late.table = table
		late.read(append(loaded, marks...))
		late.keepFailed()
		for _, record := range late.records { // the adapter file lacks their workflows
			table.Inherit(&record, late.byID)
			table.Put(inflight.Waiting{Record: record, Status: flow.OnHold})
		}
	})
	t.afterStart(t.joinBacklog)
	for _, e := range entries {
		id, depends := strings.CutPrefix(e.MessageID, ports.SplitPrefix)
		if !depends {
			id, _, depends = worker.ParseNoteMark(e.MessageID)
		}
		if depends && t.table.IsDeferred(id) { // the first takeover would remove the mark, because its message is missing
			marks = append(marks, e)
		} else {
			rest = append(rest, e)
		}
	}
	return rest
}

// joinBacklog waits for the second takeover, and adds what it has found for the tasks that follow.
func (t *takeover) joinBacklog() {
	if t.table.Complete(); t.Work.Err() == nil {
		maps.Copy(t.byID(), t.late.byID())
		t.failed, t.releases = append(t.failed, t.late.failed...), append(t.releases, t.late.releases...)
	}
}
