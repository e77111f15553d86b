package node

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/backup"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/incident"
	"github.com/understudy-ha/understudy/bootstrap/health/monitor"
	"github.com/understudy-ha/understudy/bootstrap/health/notify"
	"github.com/understudy-ha/understudy/bootstrap/history/activity"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/node/upgrade"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/wait"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// newMonitor returns the monitor of this node. It is called before the node is up.
func (r *runner) newMonitor() *monitor.Monitor {
	cfg := r.setup.cfg
	options := monitor.Options{
		NodeID: r.nodeID, Cluster: r.setup.cluster(), DataDir: cfg.DataDir, MinFree: uint64(cfg.Health.DiskMinFree),
		CertificateWarning: cfg.Health.CertificateWarning, Delay: cfg.Notify.Delay, Interval: cfg.Notify.Interval, Problems: &r.problems, Log: r.log,
		Values: &r.setup.values, Compatibility: upgrade.Level,
	}
	options.Loopback = r.setup.onLoopback()
	options.Variables = (&variableDigests{setup: r.setup, changed: map[string]time.Time{}}).report
	retests := health.Retests{Node: r.nodeID}
	options.Judged = func(v *health.Verdict) { r.repeatTestsOf(retests.Due(v, time.Now())) }
	for _, c := range destinations(cfg) {
		options.Destinations = append(options.Destinations, c)
	}
	node := &monitored{runner: r, memo: r.engine.memo(backup.HealthMemory)}
	if !r.setup.isWorker() { // a worker sends no notifications
		options.Routes = func() notify.Routes { return node.release().routes }
	}
	options.Adapter = func() incident.Adapter {
		release := node.release()
		return incident.Adapter{Owners: release.routes.Owners, Servers: release.servers}
	}
	options.IncidentMemo = incidentMemo{r.engine.memo(backup.IncidentMemory)}
	options.Detectors = node.detectors()
	options.UsesLocalTime = func() bool { return node.release().usesLocalTime }
	return monitor.New(node, options)
}

// watchHealth runs the monitor until stop is called. It outlasts ctx, so that it records the messages of the drain.
func (r *runner) watchHealth(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var watching sync.WaitGroup
	watching.Go(func() { r.monitor.Run(ctx) })
	return func() {
		cancel()
		watching.Wait()
	}
}

// watchSetAside reports the damaged mirrors that the plugin has set aside, until ctx ends. Only the operator deletes them, because one may
// have the only copy of a message.
func (r *runner) watchSetAside(ctx context.Context) {
	for wait.Sleep(ctx, 5*time.Second) {
		var reasons []health.Reason
		if kept, _ := fs.Glob(os.DirFS(r.setup.cfg.DataDir), "mirror/damaged*"); len(kept) > 0 { // the pattern is valid
			reasons = []health.Reason{{
				Code: health.MirrorSetAside, Level: health.Degraded, Text: r.nodeID + " keeps a damaged mirror in " + strings.Join(kept, " and ") + ", which contains payloads and takes disk space",
				Remedy: "Check the disk. While another node is in sync, replace this node by one with a new data.dir.",
			}}
		}
		r.problems.Set(health.MirrorSetAside.String(), reasons)
	}
}

// ExchangeHealth implements control.Node.
func (r *runner) ExchangeHealth(request []byte) ([]byte, error) { return r.monitor.Serve(request) }

// Incidents implements control.Node.
func (r *runner) Incidents(query *controlv1.IncidentQuery) *controlv1.IncidentLog {
	return r.monitor.Incidents(query)
}

// notifyTakeover passes an operator's handover to the monitor, and a promotion unless it is the cluster's first.
func (r *runner) notifyTakeover(c host.Change) {
	if c.What == host.HandedOver && c.Reason == control.HandoverReason {
		r.monitor.HandedOver(c.Term)
	}
	p := c.Promoted
	if p == nil || p.After == "" {
		return
	}
	r.commands.ActivityLog.Add(time.Now(), "", activity.Counts{activity.Takeovers: 1})
	text := fmt.Sprintf("%s has taken over in term %s, after term %s: %s; of the messages in flight %d were replayed, %d held or failed, and %d dropped",
		c.Node, c.Term, p.After, c.Reason, p.Replayed, p.Held, p.Dropped)
	if p.Gap != "" {
		text += "; MESSAGES MAY BE MISSING: " + p.Gap
	}
	if p.Failed != "" {
		text += "; its workload did not start"
	}
	clean := p.Gap == "" && p.Failed == "" && p.NewlyHeld == 0 && p.Dropped == 0
	r.monitor.TookOver(monitor.Takeover{
		After: p.After, Text: r.setup.secrets.Hide(text), Remedy: "`bootstrap takeovers` on " + c.Node + " has the full report.",
		Harmless: clean,
	})
}

// monitored implements monitor.Node.
type monitored struct {
	memo
	runner *runner
	// searched is the last result of release.
	searched atomic.Pointer[releaseHealth]

	mu sync.Mutex
	// latest is the adapter that Traffic has read last; guarded by mu.
	latest *adapter.Adapter
}

func (m *monitored) Status(ctx context.Context) *controlv1.StatusResponse {
	m.runner.publishSettings()
	return m.runner.statusWithoutHealth(ctx)
}

func (m *monitored) Workflows() []health.Workflow {
	return adapter.Measure(m.runner.engine.Adapter(), m.runner.shared.adapter())
}

func (m *monitored) Traffic() map[string]health.Traffic {
	m.mu.Lock()
	defer m.mu.Unlock()
	previous := m.latest
	m.latest = m.runner.engine.Adapter()
	traffic := map[string]health.Traffic{}
	for _, a := range slices.Compact([]*adapter.Adapter{previous, m.latest, m.runner.shared.adapter()}) {
		if a == nil {
			continue
		}
		for workflow, last := range a.Traffic() {
			traffic[workflow] = traffic[workflow].Merge(last)
		}
	}
	return traffic
}

func (m *monitored) Limits() map[string]health.Limits { return m.release().limits }

func (m *monitored) CertificateFiles() (files []monitor.CertificateFile) {
	properties := m.runner.setup.cfg.Properties()
	for _, key := range []string{"management.tls.cert", "cachesync.tls.cert", "etcd.cert.file"} {
		files = append(files, monitor.CertificateFile{Path: properties[key]})
	}
	for _, key := range []string{"cachesync.tls.ca", "etcd.ca.file", "nats.ca.file", "notify.ca.file", "worker.ca.file", "trace.ca.file"} {
		files = append(files, monitor.CertificateFile{Path: properties[key], Authorities: true})
	}
	files = append(files, m.release().certificates...)
	return slices.DeleteFunc(files, func(f monitor.CertificateFile) bool { return f.Path == "" })
}

func (m *monitored) Exchange(ctx context.Context, node string, request []byte) ([]byte, error) {
	return m.runner.commands.AskHealth(ctx, node, request)
}
