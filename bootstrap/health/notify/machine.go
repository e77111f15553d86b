package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

const (
	// Propagation is the time in which a change of a ledger reaches the other nodes. A node waits that long before it sends an event, so
	// that a successor has its id, and twice as long after it has received a duty, so that it has the deliveries of its predecessor.
	Propagation = 3 * time.Second
	// Burst is how many notifications a destination may receive in quick succession.
	Burst = 5
	// reminder is the shortest time between two events about further failed messages of a workflow.
	reminder = 15 * time.Minute
	// firstRetry doubles with each failed delivery, up to longestRetry.
	firstRetry, longestRetry = 2 * time.Second, time.Minute
)

// Config is the configuration of a Machine.
type Config struct {
	Node, Cluster string
	// Destinations are the names of the configured destinations.
	Destinations []string
	// Delay is how long a change must last before it is an event.
	Delay time.Duration
	// Interval is the time between two notifications to a destination after a Burst.
	Interval time.Duration
}

// Input is what a node has concluded at one time.
type Input struct {
	Now time.Time
	// Doubt is how far Now may be ahead of the clocks that have stamped the events. It delays their expiry.
	Doubt   time.Duration
	Duty    Duty
	Verdict health.Verdict
	Routes  Routes
	// Cleared is health.Observations.Cleared for this verdict.
	Cleared func(former health.Reason) bool
}

// Notification is one message to one destination.
type Notification struct {
	Destination, Cluster, Node string
	Time                       time.Time
	// Verdict is the verdict at that time, or the level of an open incident that is not known to have ended, if that is worse. For a named
	// group it covers only the cluster and the channels of that group.
	Verdict health.Level
	// Events are in the order of their time.
	Events []Event
}

// Machine is the notifier of one node. It is not safe for concurrent use.
type Machine struct {
	// Ledger is this node's copy. The caller merges other copies into it.
	Ledger Ledger

	config Config
	// groups has the destinations of each group, and routes are those of the last Step.
	groups    map[string][]string
	routes    Routes
	duty      Duty
	dutySince time.Time
	// changes are the incidents whose level differs from the ledger's.
	changes map[string]change
	// fewest is the lowest Count of each open incident since its last event.
	fewest       map[string]int64
	destinations map[string]*delivery
}

// change is a level that an incident has had since some time.
type change struct {
	level health.Level
	since time.Time
}

// delivery is the state of a destination on this node.
type delivery struct {
	underWay bool
	// backoff is 0 unless the last attempt failed. The next one is due at retry.
	backoff time.Duration
	retry   time.Time
}

// New returns a Machine with an empty ledger.
func New(config Config) *Machine {
	m := &Machine{config: config, changes: map[string]change{}, fewest: map[string]int64{}, destinations: map[string]*delivery{}}
	m.groups = map[string][]string{}
	for _, name := range config.Destinations {
		m.groups[GroupOf(name)] = append(m.groups[GroupOf(name)], name)
		m.destinations[name] = &delivery{}
	}
	return m
}

// TookOver records that this node has become master in place of another, and returns the Seq of the event.
func (m *Machine) TookOver(now time.Time, text, remedy string) int64 {
	m.record(now, Takeover, health.Reason{Code: health.ParseCode(string(Takeover)), Text: text, Remedy: remedy})
	return m.Ledger.incident(string(Takeover)).last().Seq
}

// WithdrawTakeover keeps a takeover from being sent. A destination that has yet to receive an earlier takeover gets both.
func (m *Machine) WithdrawTakeover(seq int64) {
	incident := m.Ledger.incident(string(Takeover))
	for _, destination := range m.config.Destinations {
		if pending := m.pending(incident, destination); len(pending) > 0 && pending[0].Seq == seq {
			incident.accept(destination, seq)
		}
	}
}

// Step records what has changed, and returns the notifications to send. The caller reports the result of each with Done.
func (m *Machine) Step(in Input) (due []Notification) {
	if in.Duty != m.duty {
		m.duty, m.dutySince = in.Duty, in.Now
		clear(m.changes)
		clear(m.fewest)
	}
	m.routes = in.Routes
	informed := in.Now.Sub(m.dutySince) >= 2*Propagation
	m.compare(in, informed)
	m.Ledger.prune(in.Now.Add(-in.Doubt))
	for _, destination := range m.config.Destinations {
		d := m.destinations[destination]
		if !informed || d.underWay || in.Now.Before(d.retry) {
			continue
		}
		if events := m.ready(destination, in.Now); len(events) > 0 && !m.limited(destination, in.Now, slices.ContainsFunc(events, m.isAlarm)) {
			d.underWay = true
			due = append(due, Notification{
				Destination: destination, Cluster: m.config.Cluster, Node: m.config.Node, Time: in.Now,
				Verdict: m.level(in, destination), Events: events,
			})
		}
	}
	return due
}

// level returns Notification.Verdict. A new master has not yet measured that a workflow is still stalled, and must not announce that all
// is well.
func (m *Machine) level(in Input, destination string) health.Level {
	concerns := func(r health.Reason) bool {
		return in.Routes.concerns(GroupOf(destination), r) || slices.Contains(m.Ledger.Incidents[r.Key()].audience(), destination)
	}
	level := health.OK
	for _, r := range in.Verdict.Reasons {
		if r.Level > level && concerns(r) {
			level = r.Level
		}
	}
	for key, incident := range m.Ledger.Incidents {
		last := incident.last()
		current := slices.ContainsFunc(in.Verdict.Reasons, func(r health.Reason) bool { return r.Key() == key })
		if last.level() > level && !current && concerns(last.Reason) && !in.Cleared(last.Reason) {
			level = last.level()
		}
	}
	return level
}

// Done reports whether a destination has accepted a notification. If it has not, a later Step returns the events again.
func (m *Machine) Done(n Notification, accepted bool, now time.Time) {
	d := m.destinations[n.Destination]
	if !accepted {
		backoff := min(max(2*d.backoff, firstRetry), longestRetry)
		*d = delivery{backoff: backoff, retry: now.Add(backoff)}
		return
	}
	*d = delivery{}
	for _, e := range n.Events {
		m.Ledger.incident(e.Reason.Key()).accept(n.Destination, e.Seq)
	}
	busy := m.Ledger.Busy[n.Destination]
	if busy.Before(now) {
		busy = now
	}
	m.Ledger.occupy(n.Destination, busy.Add(m.config.Interval).Round(0))
}

// Owes reports whether the ledger has events that a destination has not accepted.
func (m *Machine) Owes(destination string) bool {
	for _, incident := range m.Ledger.Incidents {
		if len(m.pending(incident, destination)) > 0 {
			return true
		}
	}
	return false
}

// compare finds the differences between the verdict and the ledger. It records those that have lasted, if the node is informed.
func (m *Machine) compare(in Input, informed bool) {
	current := map[string]health.Reason{}
	for key, incident := range m.Ledger.Incidents {
		if last := incident.last(); last.level() != health.OK {
			former := last.Reason
			former.Level = health.OK
			current[key] = former
		}
	}
	for _, r := range slices.Backward(in.Verdict.Reasons) { // the worst of a key wins
		current[r.Key()] = r
	}
	changes, outages := map[string]change{}, m.outages(&in.Verdict)
	for key, r := range current {
		last, outage := m.Ledger.Incidents[key].last(), outages[r.Workflow]
		switch {
		case !m.duty.covers(m.config.Node, key, last):
			continue
		case r.Level == health.OK && (outage.continues(last.Reason) || !in.Cleared(r)):
			continue
		case r.Level == last.level():
			if informed {
				m.remind(in.Now, r, last)
			}
			continue
		}
		opens := last.level() == health.OK
		if opens && repeatsUnfit(r, &in.Verdict) {
			continue
		}
		if opens && outage.leads(r) { // the delay runs on while the reasons of an outage alternate
			key = "outage/" + r.Workflow
		}
		c, known := m.changes[key]
		if !known || c.level != r.Level {
			c = change{r.Level, in.Now}
		}
		switch {
		case !informed || in.Now.Sub(c.since) < m.config.Delay, opens && outage.holdsBack(r, c.since, in.Now, m.config.Delay):
			changes[key] = c
		case r.Level == health.OK:
			m.record(in.Now, Resolved, last.Reason)
		case opens:
			if update, found := m.escalation(r); found {
				m.record(in.Now, Updated, update)
				continue
			}
			if r.Since.IsZero() {
				r.Since = c.since
			}
			m.record(in.Now, Opened, r)
		default:
			r.Since = last.Reason.Since
			m.record(in.Now, Updated, r)
		}
	}
	m.changes = changes
}

// remind records that more messages have failed during an open incident.
func (m *Machine) remind(now time.Time, r health.Reason, last *Event) {
	fewest, known := m.fewest[r.Key()]
	if !known {
		fewest = last.Reason.Count
	}
	m.fewest[r.Key()] = min(fewest, r.Count)
	if r.Count > fewest && now.Sub(last.Time) >= reminder {
		r.Since = last.Reason.Since
		m.record(now, Updated, r)
	}
}

func (m *Machine) record(now time.Time, kind Kind, r health.Reason) {
	delete(m.fewest, r.Key())
	to := m.recipients(kind, r)
	if kind == Opened && len(to) == 0 { // it is opened when a release or a master has a destination for it
		return
	}
	if r.Code == health.RowsSkipped { // its remedy has a position, which is a value of a row
		r.Remedy = "`bootstrap health` shows the command that reads them."
	}
	r.Since = r.Since.Round(0)
	m.Ledger.record(Event{Kind: kind, Time: now.Round(0), By: m.config.Node, To: to, Reason: r})
}

// isAlarm reports whether an event opens a failing incident that has not occurred lately.
func (m *Machine) isAlarm(e Event) bool {
	return e.Kind == Opened && e.Reason.Level == health.Failing && len(m.Ledger.incident(e.Reason.Key()).Events) == 1
}

// limited reports whether a destination has used up its Burst, which an alarm may exceed by one. A wait of more than two intervals results from
// a wrong clock, and is ignored.
func (m *Machine) limited(destination string, now time.Time, alarm bool) bool {
	wait := m.Ledger.Busy[destination].Add(-(Burst - 1) * m.config.Interval).Sub(now)
	if alarm && wait <= m.config.Interval {
		return false
	}
	return wait > 0 && wait <= 2*m.config.Interval
}

// ready returns the events that this node is to send to a destination now.
func (m *Machine) ready(destination string, now time.Time) (events []Event) {
	for _, key := range slices.Sorted(maps.Keys(m.Ledger.Incidents)) {
		incident := m.Ledger.Incidents[key]
		if !m.duty.covers(m.config.Node, key, incident.last()) {
			continue
		}
		for _, e := range m.pending(incident, destination) {
			if e.By == m.config.Node && now.Sub(e.Time).Abs() < Propagation {
				break
			}
			events = append(events, e)
		}
	}
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.Seq, b.Seq) })
	return events
}
