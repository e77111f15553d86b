package monitor

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/incident"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/internal/retention"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	incidentsFileName = "incidents"
	// memoAfter is how long a new master leaves the mirror to the messages that it takes over.
	memoAfter = 2 * interval
	// mostListedAlarms is the limit of controlv1.Incident.Alarms, and mostLoggedNames that of a list in a line of the log.
	mostListedAlarms, mostLoggedNames = 20, 10
)

// incidents is the shell around package incident. The log travels as the shared state does, but apart from it, because it is larger.
// It is safe for concurrent use, and may be called with the lock of the Monitor.
type incidents struct {
	options *Options
	stored  replicated.Value

	mu        sync.Mutex // guards the remaining fields
	log       incident.Log
	onsets    incident.Onsets
	recorder  *incident.Recorder
	announcer *incident.Announcer
	// current has the reasons of the last periodic verdict, and partial is set if that node could not query the master.
	current map[string]incident.Alarm
	partial bool
	// leadsSince is the time of the first verdict of this node as master, or zero if the last one had another master.
	leadsSince time.Time
	// encoded is the log at encodedRevision, and merged the last text that was merged.
	encoded         incidentCopy
	encodedRevision uint64
	merged          string
	peers           map[string]incidentPeer
}

func newIncidents(options *Options) *incidents {
	k := &incidents{options: options, peers: map[string]incidentPeer{}}
	k.recorder, k.announcer = incident.NewRecorder(options.NodeID, &k.log), incident.NewAnnouncer(&k.log, time.Now())
	k.log.Expire(retention.Cutoff(incident.Retention))
	k.stored = replicated.Value{
		File: filepath.Join(options.DataDir, incidentsFileName), Set: options.Values, Encode: k.encode,
		Merge: func(text string, _ replicated.Source) error { return k.merge(text) },
		Report: func(err error) {
			options.Log.Warn("the past incidents cannot be stored; a restart of all nodes would lose the latest", "error", err)
		},
	}
	if options.IncidentMemo != nil {
		k.stored.Memo = settledMemo{options.IncidentMemo, k}
	}
	if err := k.stored.LoadFile(); err != nil {
		options.Log.Warn("the past incidents cannot be read; this node continues with those of the other nodes", "error", err)
	}
	return k
}

// settledMemo skips the writes of the first memoAfter of a term. A takeover causes an alarm, whose write would delay the first message.
type settledMemo struct {
	replicated.Memo
	incidents *incidents
}

func (m settledMemo) SaveState(ctx context.Context, text string) error {
	m.incidents.mu.Lock()
	since := m.incidents.leadsSince
	m.incidents.mu.Unlock()
	if since.IsZero() || time.Since(since) < memoAfter {
		return nil
	}
	return m.Memo.SaveState(ctx, text)
}

// keep stores the log and merges the copy in the mirror, until ctx ends. The file has a second writer, because a write of the mirror
// waits while the master lacks standbys, and that is an incident.
func (k *incidents) keep(ctx context.Context) {
	var following sync.WaitGroup
	following.Go(func() { k.stored.Follow(ctx, interval) })
	repeat(ctx, interval, nil, k.saveFile)
	following.Wait()
}

// saveFile leaves the report of a failure to Follow.
func (k *incidents) saveFile() { _ = k.stored.SaveFile() }

// stop files the log for the last time.
func (k *incidents) stop() {
	k.mu.Lock()
	k.recorder.Stop()
	k.mu.Unlock()
	k.saveFile()
}

// date is incident.Onsets.Date.
func (k *incidents) date(v health.Verdict, now time.Time) health.Verdict {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.onsets.Date(v, &k.log, now)
}

// record takes a periodic verdict.
func (k *incidents) record(o *health.Observations, v health.Verdict) {
	var adapter incident.Adapter
	if k.options.Adapter != nil {
		adapter = k.options.Adapter()
	}
	now := o.Own.Time
	dated := k.date(v, now)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.current, k.partial = adapter.Describe(&dated), v.Partial
	if o.Own.View.Master != o.Own.Node {
		k.leadsSince = time.Time{}
	} else if k.leadsSince.IsZero() {
		k.leadsSince = now
	}
	k.log.Expire(retention.Cutoff(incident.Retention))
	k.recorder.Step(incident.Input{
		Now: now, Scope: incident.ScopeOf(&o.Own, &v), Starting: o.Own.Uptime < incident.Grace, Current: k.current,
		Cleared: func(former health.Reason) bool { return o.Cleared(v, former) },
	})
}

// announce writes the incidents that have begun, become worse or ended into the node's log.
func (k *incidents) announce(ctx context.Context) {
	k.mu.Lock()
	due := k.announcer.Step(time.Now())
	k.mu.Unlock()
	for _, i := range due {
		lead := &i.Alarms[0]
		level, message := slog.LevelWarn, "an incident is open"
		attrs := []slog.Attr{slog.String("health", i.Level.String()), slog.String("code", lead.ReasonCode().String()), slog.Time("start", i.Start.Time())}
		if !i.Open {
			level, message = slog.LevelInfo, "an incident has ended"
			attrs = append(attrs, slog.Time("end", i.End.Time()), slog.Int("times", i.Times()))
		}
		attrs = append(attrs, slog.String("cause", i.Description()))
		if workflows := i.Workflows(); len(workflows) > 1 {
			attrs = append(attrs, slog.String("workflows", someOf(workflows)))
		}
		k.options.Log.LogAttrs(ctx, level, message, attrs...)
	}
}

func someOf(names []string) string {
	if more := len(names) - mostLoggedNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:mostLoggedNames], ", "), more)
	}
	return strings.Join(names, ", ")
}

// Incidents returns the incidents in this node's copy of the log.
func (m *Monitor) Incidents(query *controlv1.IncidentQuery) *controlv1.IncidentLog {
	k := m.incidents
	k.mu.Lock()
	snapshot, current, partial := k.log.Snapshot(), k.current, k.partial
	k.mu.Unlock()
	q, out := incident.Query{Since: time.Unix(0, query.GetSinceUnixNano()), Channel: query.GetChannel()}, &controlv1.IncidentLog{}
	for _, i := range snapshot.Select(q, current, time.Now()) {
		out.Incidents = append(out.Incidents, incidentProto(&i))
	}
	if forgotten := snapshot.Forgotten.Time(); forgotten.After(q.Since) {
		out.Warnings = append(out.Warnings, "alarms that ended before "+forgotten.UTC().Format(time.DateTime)+" UTC were removed to make room for later ones")
	}
	if time.Since(q.Since) > incident.Retention+time.Hour {
		out.Warnings = append(out.Warnings, fmt.Sprintf("incidents are kept for %d days after their end", incident.Retention/(24*time.Hour)))
	}
	if partial {
		out.Warnings = append(out.Warnings, "this node cannot query the master, so it may lack incidents; ask the master too")
	}
	return out
}

func incidentProto(i *incident.Incident) *controlv1.Incident {
	lead := &i.Alarms[0]
	out := &controlv1.Incident{
		StartUnixNano: unixNano(i.Start.Time()), Level: i.Level.String(), Code: text(lead.ReasonCode().String()), Cause: text(i.Description()),
		Times: uint32(i.Times()), AlarmCount: uint32(len(i.Alarms)), Workflows: texts(i.Workflows()), Nodes: texts(i.Nodes()),
	}
	if !i.Open {
		out.EndUnixNano = unixNano(i.End.Time())
	}
	for _, a := range i.Alarms[:min(len(i.Alarms), mostListedAlarms)] {
		alarm := &controlv1.IncidentAlarm{
			Code: text(a.ReasonCode().String()), Level: a.Level.String(), Workflow: text(a.Workflow), Step: text(a.Step), Node: text(a.Node),
			Text: text(a.Description()), StartUnixNano: unixNano(a.Start.Time()), Times: uint32(a.Times),
		}
		if a.Ended {
			alarm.EndUnixNano = unixNano(a.Seen.Time())
		}
		out.Alarms = append(out.Alarms, alarm)
	}
	return out
}

func texts(all []string) []string {
	for i := range all {
		all[i] = text(all[i])
	}
	return all
}
