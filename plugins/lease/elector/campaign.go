package elector

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/liveness"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/lease"
)

// campaign is a node's part in the election while the plugin runs: it does what package lease says, keeps the node's own key, and knows the
// other nodes by theirs.
type campaign struct {
	node string
	// session tells this process from all others.
	session string
	// servers names them in messages.
	servers string
	settings
	log    *slog.Logger
	clock  failover.Clock
	bucket Bucket
	// prefix begins all keys of the cluster.
	prefix string
	// watcher notices that the process of the master's host has ended; nil without failover.evidence.
	watcher *liveness.Watcher
	// kick makes the campaign look again, tell the node's own key; both have capacity 1.
	kick, tell chan struct{}

	mu      sync.Mutex // guards the fields below
	machine *lease.Machine
	peers   directory
	twin    twin
	forms   peerForms
	// watched is the host that the watcher looks at.
	watched election.Watch
	// recorded is the last in-sync set that the key has shown, since recordedAt.
	recorded   cluster.SetStamp
	recordedAt time.Duration
	// lack is why this node's mirror keeps it from leading; empty if it does not.
	lack   string
	report contract.HostReport
	// reported is when the report came; 0: none has.
	reported time.Duration
	digest   string
	// fault is why the servers do not do what they are asked, for people; empty if they do. unwritten: it is about a write, which may be refused
	// although reads are answered.
	fault     string
	unwritten bool
	// shown is what was told last, since when, and changed is closed when it changes.
	shown   summary
	since   time.Duration
	changed chan struct{}
}

// summary is what the host has to be told when it changes.
type summary struct {
	role             contract.Role
	term, masterTerm uint64
	master           string
	// leased: the lease holds; leaving, pausing: a resignation, or a word on promotions, is under way.
	leased, leaving, pausing bool
	recorded                 uint64
	mirrors                  string
}

func newCampaign(node, cluster, session, servers string, set settings, log *slog.Logger, clock failover.Clock) *campaign {
	return &campaign{
		node: node, session: session, servers: servers, settings: set, log: log, clock: clock, prefix: keyOf(cluster) + ".",
		kick: make(chan struct{}, 1), tell: make(chan struct{}, 1), changed: make(chan struct{}),
		machine: lease.New(set.timing, node, session), peers: directory{}, forms: peerForms{}, since: clock(),
	}
}

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default: // it is awake
	}
}

// requestTimeout is how long a question to the servers may take: a renewal that gets no answer leaves time for another.
func (s settings) requestTimeout() time.Duration { return s.timing.TTL / 3 }

// run takes part until ctx ends.
func (c *campaign) run(ctx context.Context) {
	var parts sync.WaitGroup
	parts.Go(func() { c.watchKeys(ctx) })
	parts.Go(func() { c.announce(ctx) })
	if c.watcher != nil {
		parts.Go(func() { c.watcher.Run(ctx) })
		parts.Go(func() { c.collectEvidence(ctx) })
	}
	c.runLease(ctx)
	parts.Wait()
}

// runLease does what the lease needs, one thing at a time.
func (c *campaign) runLease(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		c.mu.Lock()
		c.updateHostLocked() // Whether this node may lead hangs on what the key shows now.
		step := c.machine.Next(c.clock())
		c.publishLocked()
		c.mu.Unlock()
		switch step.Action {
		case lease.Read:
			c.read(ctx)
		case lease.Write:
			c.write(ctx, step)
		case lease.Wait:
			timer.Reset(step.For)
			select {
			case <-timer.C:
			case <-c.kick:
			case <-ctx.Done():
			}
		}
	}
}

func (c *campaign) read(ctx context.Context) {
	asking, cancel := context.WithTimeout(ctx, c.requestTimeout())
	defer cancel()
	value, revision, err := c.bucket.Read(asking, c.prefix+"role")
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock()
	if err != nil {
		c.answeredLocked(ctx, err)
		c.unwritten = false
		c.machine.Failed(now)
		return
	}
	c.machine.Found(now, revision, c.decode(value))
	if holder := c.machine.State(now).Holder; !c.unwritten || holder != "" && holder != c.node {
		c.answeredLocked(ctx, nil)
	}
	c.publishLocked()
}

func (c *campaign) write(ctx context.Context, step lease.Step) {
	asking, cancel := context.WithTimeout(ctx, c.requestTimeout())
	defer cancel()
	revision, err := c.bucket.Replace(asking, c.prefix+"role", step.Record.Encode(), step.Expect)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch now := c.clock(); {
	case err == nil:
		c.answeredLocked(ctx, nil)
		c.machine.Wrote(now, revision)
	case errors.Is(err, ErrConflict):
		c.answeredLocked(ctx, nil)
		c.machine.Refused(now)
	default:
		c.answeredLocked(ctx, err)
		c.unwritten = true
		c.machine.Failed(now)
	}
	c.publishLocked()
}

func (c *campaign) decode(value []byte) lease.Record {
	r, err := lease.Decode(value)
	if err != nil {
		c.log.Warn("somebody else has written to the role's key; it counts as a master that does not renew its lease", "key", c.prefix+"role", "error", err)
	}
	return r
}

// answeredLocked lets the log say once that the servers do not answer, and once that they do again.
func (c *campaign) answeredLocked(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case err == nil:
		if c.fault != "" {
			c.log.Info(c.servers + " answer again")
		}
		c.fault, c.unwritten = "", false
	default:
		err = explainTimeout(err, c.requestTimeout())
		if c.fault == "" {
			c.log.Warn("the election cannot use "+c.servers+", trying again", "error", err)
		}
		c.fault = err.Error()
	}
}

// disconnected says that the connection was disconnected.
func (c *campaign) disconnected() {
	c.mu.Lock()
	c.machine.Disconnected()
	c.mu.Unlock()
	wake(c.kick)
}

// watchKeys follows the keys of the cluster. What it misses is found by a read when it is needed.
func (c *campaign) watchKeys(ctx context.Context) {
	beat := c.timing.Beat
	var deaf failures
	for ctx.Err() == nil {
		followed := false
		// This node's own key changes once a beat.
		err := c.bucket.Watch(ctx, c.prefix, 4*beat, func(e Entry) {
			followed = followed || !e.Initial
			c.keyChanged(e)
		})
		if ctx.Err() == nil {
			c.log.Debug("the watch of the bucket has ended, and begins again", "error", err)
			c.count(&deaf, !followed, "this node does not hear the others, nor do the mirrors: it cannot follow the keys", err)
		}
		sleep(ctx, beat/4)
	}
}

// failures is how often in a row something has failed that the election can do without.
type failures int

// count lets the log say once that the servers refuse such a thing although the election can use them.
func (c *campaign) count(f *failures, failed bool, what string, err error) {
	c.mu.Lock()
	usable := c.fault == ""
	c.mu.Unlock()
	if !failed || !usable {
		*f = 0
		return
	}
	if *f++; *f == 3 { // A server that is lost fails once or twice before the next one is found.
		c.log.Warn(what, "error", err)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// keyChanged takes a change of a key.
func (c *campaign) keyChanged(e Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock()
	key := strings.TrimPrefix(e.Key, c.prefix)
	node, isNode := strings.CutPrefix(key, "node.")
	switch {
	case key == "role" && e.Deleted:
		c.machine.Watched(now, e.Revision, lease.Record{})
	case key == "role":
		r := c.decode(e.Value)
		c.machine.Watched(now, e.Revision, r)
		if r.Challenger != "" && r.Node == c.node && c.machine.State(now).Term != 0 {
			c.log.Warn("another node has found this one's process gone: does something between them end connections?", "node", r.Challenger)
		}
	case !isNode:
		return
	case node == keyOf(c.node):
		c.noteTwinLocked(now, e)
		return
	case e.Deleted:
		for id := range c.peers {
			if keyOf(id) == node {
				delete(c.peers, id)
			}
		}
	default:
		before := c.peers.find(node)
		if err := c.peers.update(now, e); err != nil {
			c.log.Warn(err.Error())
		}
		if p := c.peers.find(node); !maps.Equal(before.Settings, p.Settings) {
			for _, d := range p.differences(c.shared) {
				c.log.Warn("another node has a setting that should be the same on all: make them equal", "peer", p.Node, "setting", d.Setting, "there", d.There, "here", d.Here)
			}
		}
		for _, p := range c.peers {
			c.forms.update(p.member, p.updated)
		}
	}
	c.updateHostLocked()
	c.publishLocked()
	wake(c.kick)
}

// announce keeps this node's own key, until ctx ends; then it removes it.
func (c *campaign) announce(ctx context.Context) {
	key := c.prefix + "node." + keyOf(c.node)
	var mute failures
	failedBefore := false
	for ctx.Err() == nil {
		c.mu.Lock()
		own := c.memberLocked()
		own.Hears = c.peers.ages(c.clock())
		c.mu.Unlock()
		value, err := json.Marshal(own)
		if err != nil {
			c.log.Error("this node cannot tell the others of itself", "error", err)
			return
		}
		began := c.clock()
		asking, cancel := context.WithTimeout(ctx, c.requestTimeout())
		err = c.bucket.Put(asking, key, value)
		cancel()
		if ctx.Err() == nil {
			c.count(&mute, err != nil, "the others do not hear this node, nor its mirror: it cannot write its own key", err)
			// Only the first failure of a series: each loss makes a standby wait anew, and the servers may refuse nothing but this key.
			if err != nil && !failedBefore {
				c.disconnected()
			}
			failedBefore = err != nil
		}
		select {
		case <-time.After(max(c.timing.Beat-(c.clock()-began), c.timing.Beat/10)):
		case <-c.tell:
		case <-ctx.Done():
		}
	}
	leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(c.requestTimeout(), time.Second))
	defer cancel()
	if err := c.bucket.Remove(leaving, key); err != nil {
		c.log.Debug("this node's key stays in the bucket", "error", err)
	}
}

// memberLocked is what this node tells of itself.
func (c *campaign) memberLocked() member {
	s, mirror := c.machine.State(c.clock()), c.mirrorLocked()
	return member{
		Node: c.node, Session: c.session, Priority: c.priority, Role: roleOf(s), Term: s.Term, Master: s.Holder, LatestTerm: c.machine.LatestTerm(),
		Rules: rules, Holds: mirror.Holds, Lacks: mirror.Lacks,
		CanLead: c.report.CanLead && c.lack == "", Obstacle: c.obstacleLocked(), InSync: c.report.MirrorInSync || c.report.NoMirror, Mirror: c.report.Mirror,
		MirrorAddress: c.report.MirrorAddress, AdapterDigest: c.digest, Forms: c.report.Forms, Settings: c.shared,
	}
}

func (c *campaign) obstacleLocked() string {
	if c.report.CanLead {
		return c.lack
	}
	return c.report.Reason
}

// takeReport takes a report of the host.
func (c *campaign) takeReport(r contract.HostReport) {
	c.mu.Lock()
	defer c.mu.Unlock()
	told := r.CanLead != c.report.CanLead || r.Set.Stamp() != c.report.Set.Stamp() || r.MirrorInSync != c.report.MirrorInSync || r.MirrorAddress != c.report.MirrorAddress
	c.report, c.reported = r, c.clock()
	if r.AdapterDigest != "" {
		c.digest = r.AdapterDigest
	}
	// A host that has heard of its mastership, has nothing under way and cannot begin lets the others have the role. One that has not heard
	// of it yet may begin.
	if term := c.machine.State(c.reported).Term; term != 0 && r.AtRest && !r.GateOpen && !r.CanLead && r.Heard != nil && *r.Heard == c.termOf(term) {
		c.machine.Resign(term, "")
	}
	c.updateHostLocked()
	c.publishLocked()
	wake(c.kick)
	if told {
		wake(c.tell)
	}
}

// hostLost ends the renewals for a host that has gone, or has broken with this process, until it reports again: what it does is not known.
func (c *campaign) hostLost() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reported = c.clock() - 2*c.timing.Beat - 1
	c.updateHostLocked()
}

// updateHostLocked gives the machine what the host has said last, and this node's place among the others.
func (c *campaign) updateHostLocked() {
	r := c.report
	c.lack = c.barLocked()
	c.machine.SetHost(lease.Host{
		At: c.reported, CanLead: r.CanLead && c.lack == "", Set: c.wantedSetLocked(), Rank: c.peers.rank(c.memberLocked(), c.machine.LastHolder(), c.clock(), 2*c.timing.Beat+c.timing.Beat/2),
		LatestTerm: max(r.Later.Number, r.Mirror.Term.Number, r.Set.Term.Number, c.peers.latestTerm()), Liveness: r.Liveness,
	})
}

func (c *campaign) termOf(number uint64) contract.Term {
	if number == 0 {
		return contract.Term{}
	}
	return contract.Term{Number: number, Node: c.node}
}

func roleOf(s lease.State) contract.Role {
	switch {
	case s.Term != 0:
		return contract.RoleMaster
	case !s.KeyRead:
		return contract.RoleStarting
	}
	return contract.RoleStandby
}

// publishLocked wakes whoever waits for a change, if there is one.
func (c *campaign) publishLocked() {
	now := c.clock()
	s := c.machine.State(now)
	show := summary{
		role: roleOf(s), term: s.Term, masterTerm: s.HolderTerm, master: s.Holder, leased: now < s.Until,
		leaving: c.machine.Resigning(), pausing: c.machine.Pausing(), recorded: s.Recorded, mirrors: strings.Join(c.mirrorsLocked(now), " "),
	}
	c.watchHolderLocked()
	if show == c.shown {
		return
	}
	if show.role != c.shown.role || show.term != c.shown.term {
		c.since = now
		wake(c.tell)
		c.logRole(c.shown.term, s)
		if s.Term != 0 && c.mayLackLocked(c.report) && s.Takeover.After != 0 && s.Takeover.AfterNode != c.node {
			c.log.Warn("this node leads although its mirror was not in sync: messages in flight may be missing", "term", s.Term, "after", s.Takeover.AfterNode)
		}
	}
	c.shown = show
	close(c.changed)
	c.changed = make(chan struct{})
}

// logRole says that this node has been promoted, or demoted from a term, in the words of every election.
func (c *campaign) logRole(before uint64, s lease.State) {
	if before != 0 {
		c.log.Info("Demoted to standby", "role", "standby", "term", c.termOf(before).String(), "reason", s.Reason)
	}
	if s.Term != 0 {
		c.log.Info("Promoted to Master node", "role", "master", "term", c.termOf(s.Term).String(), "cause", s.Takeover.Cause)
	}
}

func (c *campaign) mirrorsLocked(now time.Duration) []string {
	return c.peers.mirrorAddresses(now, 2*c.timing.TTL)
}

// role is what the host is told, and a channel that is closed when that changes.
func (c *campaign) role() (contract.RoleReport, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock()
	s := c.machine.State(now)
	r := contract.RoleReport{
		Role: roleOf(s), Term: c.termOf(s.Term), EchoClock: c.report.Clock, MasterID: s.Holder, Reason: c.reasonLocked(s),
		Mirrors: c.mirrorsLocked(now), Forms: c.forms.common(c.report.Forms, now), Records: true, Recorded: s.Recorded,
	}
	if s.Holder != "" {
		r.MasterTerm = contract.Term{Number: s.HolderTerm, Node: s.Holder}
	}
	if s.Term != 0 {
		r.Takeover = takeover(s.Takeover)
		// The report was made before it came, so that the host counts from an earlier moment than this.
		if c.reported != 0 && now < s.Until {
			r.Valid = max(0, s.Until-c.reported)
		}
	}
	return r, c.changed
}

func (c *campaign) reasonLocked(s lease.State) string {
	if (s.Unreachable || c.unwritten) && c.fault != "" {
		return c.servers + " cannot be used: " + c.fault
	}
	if s.Term == 0 && s.Holder == "" && c.lack != "" {
		return c.lack
	}
	return s.Reason
}

func takeover(t lease.Takeover) *contract.Takeover {
	out := &contract.Takeover{Cause: t.Cause, Detection: t.Detection, Claim: t.Claim}
	if t.After != 0 {
		out.After = contract.Term{Number: t.After, Node: t.AfterNode}
	}
	return out
}

// resign gives a term up, and returns when the others can see it.
func (c *campaign) resign(ctx context.Context, term contract.Term, successor string) error {
	if term.Node != c.node {
		return nil
	}
	c.mu.Lock()
	c.machine.Resign(term.Number, successor)
	c.publishLocked()
	c.mu.Unlock()
	wake(c.kick)
	return c.await(ctx, func() bool { return !c.machine.Resigning() })
}

// await returns when the servers have done what was asked. done is called with the lock held.
func (c *campaign) await(ctx context.Context, done func() bool) error {
	for {
		c.mu.Lock()
		over, changed, fault := done(), c.changed, c.fault
		c.mu.Unlock()
		if over {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			if fault != "" {
				return fmt.Errorf("%w: %s", context.Cause(ctx), fault)
			}
			return context.Cause(ctx)
		}
	}
}

// awaitMaster returns when this node leads.
func (c *campaign) awaitMaster(ctx context.Context) error {
	for {
		r, changed := c.role()
		if r.Role == contract.RoleMaster {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// status is what this node knows of the cluster.
func (c *campaign) status() contract.ElectionStatus {
	r, _ := c.role()
	about := c.bucket.About()
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock()
	s := contract.ElectionStatus{
		NodeID: c.node, Role: r.Role, Term: r.Term, MasterID: r.MasterID, Reason: r.Reason, Since: now - c.since, Takeover: r.Takeover,
		Peers: c.peers.peers(now, c.shared), Transport: about.Where, Sealed: about.Login, Sent: about.Sent, Received: about.Received,
		Priority: c.priority, Servers: c.servers, ServersFault: c.fault,
	}
	if r.Role != contract.RoleMaster {
		s.Obstacle = c.obstacleLocked()
	}
	if p := c.machine.Pause(); p.On {
		s.Paused, s.PausedBy, s.Unconfirmed = true, p.Node, c.outdatedPeersLocked()
	}
	if c.watcher != nil && !c.watched.Term.IsZero() {
		s.Watched = contract.Watched{NodeID: c.watched.Term.Node, Address: c.watched.Liveness.Address, Connected: c.watcher.Connected(c.watched)}
	}
	for i, p := range s.Peers {
		if p.Role == contract.RoleMaster && p.Term.Less(r.MasterTerm) {
			s.Peers[i].Replaced = true // Its own key, which a dead node does not change, says that it still leads.
		}
		if p.CanLead && p.Age <= 2*c.timing.Beat {
			s.Order = append(s.Order, p.NodeID)
		}
	}
	return s
}
