// Package monitor watches the health of a node's cluster. It is the shell around three pure packages: it measures its node, exchanges reports
// with the other nodes, has package health judge them, sends what package notify decides, and keeps what package incident records.
//
// Messages never wait for the monitor. Its disk, its peers and its destinations each have a goroutine, so that none delays another.
package monitor

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/incident"
	"github.com/understudy-ha/understudy/bootstrap/health/notify"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	// interval is the time between two verdicts, and between two exchanges. It must be shorter than notify.Propagation.
	interval = 2 * time.Second
	// resample is the age from which a request for the verdict measures the workflows again.
	resample = 100 * time.Millisecond
)

// Node is the node that a Monitor watches. Its methods are called from any goroutine.
type Node interface {
	// Status returns the node's status without its verdict.
	Status(ctx context.Context) *controlv1.StatusResponse
	// Workflows returns the counters and gauges of the workflows that the node is responsible for. It does not block.
	Workflows() []health.Workflow
	// Traffic returns that of each workflow on this node, also in a term that has just ended.
	Traffic() map[string]health.Traffic
	// Limits returns the limits of each workflow of the adapter file. The caller does not change them.
	Limits() map[string]health.Limits
	CertificateFiles() []CertificateFile
	// Exchange passes a request to Monitor.Serve of another node.
	Exchange(ctx context.Context, node string, request []byte) ([]byte, error)
	// Memo is the copy of the shared state in the mirror.
	replicated.Memo
}

// Destination receives notifications.
type Destination interface {
	Name() string
	Send(ctx context.Context, n notify.Notification) error
}

// Options configure a Monitor.
type Options struct {
	NodeID, Cluster, DataDir string
	// Values is the set that the stored state belongs to. It may be nil.
	Values *replicated.Set
	// Compatibility is sent with each report.
	Compatibility string
	// Loopback is that of health.Report.
	Loopback bool
	// MinFree is the free space below which the disk is a reason; 0 derives it from the size of the disk.
	MinFree uint64
	// CertificateWarning is how long before its expiry a certificate is a reason.
	CertificateWarning time.Duration
	Destinations       []Destination
	// Routes, which may be nil, returns those of the release in use. It must not block.
	Routes func() notify.Routes
	// Adapter, which may be nil, describes the release in use. It must not block.
	Adapter func() incident.Adapter
	// IncidentMemo, which may be nil, is the copy of the past incidents in the mirror.
	IncidentMemo replicated.Memo
	// Delay and Interval are those of notify.Config.
	Delay, Interval time.Duration
	// UsesLocalTime, which may be nil, reports whether the results of a workflow depend on the time zone of the system.
	UsesLocalTime func() bool
	// Variables, which may be nil, is called by CheckResources.
	Variables func() health.Variables
	// Judged, which may be nil, gets each periodic verdict. It must not block or call the Monitor.
	Judged func(*health.Verdict)
	// Problems has the reasons that other parts of the node report.
	Problems *health.Board
	// Detectors find further reasons of the node. The monitor calls them before each periodic verdict.
	Detectors []Detector
	Log       *slog.Logger
}

// Monitor watches one node. It is safe for concurrent use.
type Monitor struct {
	node    Node
	options Options
	// stored keeps the shared state.
	stored    replicated.Value
	incidents *incidents
	// share and save wake the goroutines that exchange and store the state.
	share, save chan struct{}

	mu sync.Mutex // guards the remaining fields
	// own is this node's latest report. meters turns the counters in it into rates and durations, and ran last at sampled.
	own     health.Report
	meters  meters
	sampled time.Time
	others  map[string]received
	// changes follows the workflows of own.
	changes *changeLog
	// sampledAsMaster records whether the status of that sample showed this node as master.
	sampledAsMaster bool
	// arrivals, stalls and the notifier's ledger are the shared state.
	stalls   stallRecords
	arrivals map[string]health.Arrival
	// deliveries is shared as arrivals is.
	deliveries map[string]health.Deliveries
	notifier   *notify.Machine
	harmless   harmlessTakeover
	// failures has the last error of each destination that is down.
	failures map[string]error
	// informed is when the verdict was last complete.
	informed    time.Time
	unknownKeys unknownKeys
	neighbours  neighbours
}

// New returns a Monitor with the state that the node has stored.
func New(node Node, options Options) *Monitor {
	config := notify.Config{Node: options.NodeID, Cluster: options.Cluster, Delay: options.Delay, Interval: options.Interval}
	for _, c := range options.Destinations {
		config.Destinations = append(config.Destinations, c.Name())
	}
	m := &Monitor{
		node: node, options: options, share: make(chan struct{}, 1), save: make(chan struct{}, 1), notifier: notify.New(config),
		meters: meters{}, others: map[string]received{}, arrivals: map[string]health.Arrival{}, failures: map[string]error{}, informed: time.Now(),
		stalls: stallRecords{}, deliveries: map[string]health.Deliveries{}, changes: newChangeLog(time.Now()),
	}
	m.incidents = newIncidents(&m.options)
	m.load()
	return m
}

// Run watches the node until ctx ends. It then stores the shared state and passes it on, if there is any.
func (m *Monitor) Run(ctx context.Context) {
	var work sync.WaitGroup
	work.Go(func() {
		replicated.Rounds[string]{Peers: m.peers, Exchange: m.exchange, Interval: time.Hour, Wake: m.share}.Run(ctx)
	})
	work.Go(func() { repeat(ctx, time.Hour, m.save, m.store) })
	work.Go(func() { m.stored.Follow(ctx, interval) })
	work.Go(func() { m.incidents.keep(ctx) })
	repeat(ctx, interval, nil, func() {
		status := m.node.Status(ctx)
		m.detect(status)
		for _, n := range m.step(status) {
			work.Go(func() { m.send(ctx, n) })
		}
		m.changed()
		m.incidents.announce(ctx)
	})
	work.Wait()

	m.mu.Lock()
	m.recordArrivalsLocked(time.Now())
	m.mu.Unlock()
	m.incidents.stop()
	if m.store(); m.encodedState() != "" {
		replicated.Each(m.peers(ctx), func(node string) error { return m.exchange(context.WithoutCancel(ctx), node) })
	}
}

// repeat calls do at once, and then periodically and whenever wake is ready, until ctx ends.
func repeat(ctx context.Context, period time.Duration, wake <-chan struct{}, do func()) {
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	for ctx.Err() == nil {
		do()
		select {
		case <-ticker.C:
		case <-wake:
		case <-ctx.Done():
		}
	}
}

// changed has the shared state exchanged and stored.
func (m *Monitor) changed() {
	for _, wake := range []chan struct{}{m.share, m.save} {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
}

// Health returns the verdict for a fresh status of this node. Every reason in it has a start.
func (m *Monitor) Health(status *controlv1.StatusResponse) *controlv1.Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.observeLocked(status, time.Now())
	return healthProto(&o, m.incidents.date(health.Judge(o), o.Own.Time))
}

// observeLocked updates this node's report, and returns it together with those of the other nodes.
func (m *Monitor) observeLocked(status *controlv1.StatusResponse, now time.Time) health.Observations {
	own := &m.own
	own.Loopback = m.options.Loopback
	own.UnknownKey = m.unknownKeys.observe(status.GetElection().GetDropped(), now)
	own.Node, own.Time, own.Uptime = m.options.NodeID, now, time.Duration(status.GetUptimeNanos())
	own.View, own.PluginsDown = ViewOf(status), pluginsDown(status)
	m.neighbours.observe(status, &own.View, now)
	for i, member := range own.View.Members {
		own.View.Members[i].ClockOffset = m.others[member.Node].clockOffset
		own.View.Members[i].Responds = m.respondsLocked(member, now, time.Duration(status.GetPatienceNanos()))
	}
	expired := func(r health.Reason) bool { return !r.Until.IsZero() && now.After(r.Until) }
	own.Problems = slices.Concat(slices.DeleteFunc(m.options.Problems.Reasons(), expired), m.destinationReasonsLocked(), m.missingGroupsLocked())
	if now.Sub(m.sampled) >= resample {
		m.measureLocked(now)
		m.recordArrivalsLocked(now)
	}
	others := m.recentLocked(now, time.Duration(status.GetPatienceNanos()))
	return health.Observations{
		Own: *own, Others: others, Limits: m.node.Limits(), Arrivals: m.arrivals, Deliveries: m.deliveries,
		Lockouts: m.options.Problems.Requests.Lockouts(now),
	}
}
