package netns_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

var (
	chaosTime     = flag.Duration("chaos.time", 2*time.Minute, "for how long TestChaos strikes, for each kind of cluster")
	chaosSeed     = flag.Uint64("chaos.seed", 0, "what TestChaos draws its faults by; 0: another one each time")
	chaosClusters = flag.String("chaos.clusters", "open,quorum", "the kinds of cluster for TestChaos: open, quorum, init")
	chaosFaults   = flag.String("chaos.faults", "", "a regular expression for the names of the faults that TestChaos draws; empty: all")
)

// chaosKind is a kind of cluster.
type chaosKind struct {
	members int
	store   string
	// fromInit: bootstrap init writes the configuration, and the nodes have disks that can lose power.
	fromInit bool
}

func chaosKinds() map[string]chaosKind {
	return map[string]chaosKind{
		"open":   {store: "memory"},
		"quorum": {members: 3, store: "disk"},
		"init":   {members: 3, store: "disk", fromInit: true},
	}
}

// TestChaos: several flows of messages through three nodes, and every few seconds a fault, one at a time: the next one comes
// when there is one master, both others follow it and are in sync, and it works. Afterwards everything has come to rest, and
// the messages are counted: README.md says what is asserted.
func TestChaos(t *testing.T) {
	needNetwork(t)
	needFirewall(t)
	seed, clusters, duration := *chaosSeed, *chaosClusters, *chaosTime
	if testing.Short() { // each fault once, in a fixed order
		seed, clusters, duration = cmp.Or(seed, 1), "quorum", 0
	}
	if seed == 0 {
		seed = uint64(time.Now().UnixNano()) % 1_000_000
	}
	for name := range strings.SplitSeq(clusters, ",") {
		kind, known := chaosKinds()[name]
		if !known {
			t.Fatalf("-chaos.clusters: %q is not open, quorum or init", name)
		}
		t.Run(name, func(t *testing.T) {
			t.Logf("the same faults again: make chaos SEED=%d", seed)
			c := newChaos(t, seed, kind)
			// Until the time is over, and each fault has struck once, also on a slow machine.
			for began := time.Now(); (time.Since(began) < duration || len(c.ordeals) < len(c.blows())) && !t.Failed(); {
				c.suffer()
			}
			c.finish()
		})
	}
}

// dataSize and outSize are the sizes of the disks of a node and of the outputs.
const (
	dataSize = 256 << 20
	outSize  = 4 << 30
)

// chaos is three nodes under load.
type chaos struct {
	*field
	chaosKind
	draw *rand.Rand
	deck []blow

	// data are the disks of the nodes' data.dir, outs those of the output folders.
	data map[string]volume
	outs []*disk
	// powered are those of data that can lose power.
	powered []*ext4Disk

	posted, sunk string
	callers      callers
	sink         sink
	end          context.CancelFunc
	loads        sync.WaitGroup
	// lined and appended are the folders of the flow in append mode.
	lined, appended string
	appendReceipts  []receipt
	// sinkWant is what the sink must get, appendWant what must be appended. They, want and faults are the loads' own until
	// they have ended.
	sinkWant, appendWant map[string]string
	faults               [4]error
	// parts are a flow of messages with several parts, some of them bad; refused are the errors of these, at the end.
	parts   *cluster.Lines
	refused []string
	// grouped are the flows that commit groups, by the ids of their workflows.
	grouped groupedFlows
	// pairs is the flow through a queue.
	pairs *cluster.Pairs
	// keyed is the flow with order-by.
	keyed keyedFlow

	// held are the other messages that wait for an operator at the end.
	held     []*controlv1.FailedMessage
	began    time.Time
	ordeals  []ordeal
	replaced map[string]bool
}

// ordeal is a fault that has happened.
type ordeal struct {
	name, master, next   string
	struck, healed, over time.Time
	promotions           int
	// reopened is how often a gate that had lapsed opened again in the same term.
	reopened int
	// torn: without a quorum, and there may have been two masters: the network was cut, or two gates were seen open, as
	// when a machine is so busy that a master is not heard for S.
	torn bool
}

func (o ordeal) String() string {
	return fmt.Sprintf("%s %s: master %s; ended after %v; all was well after %v, with %s as master; %d promotions, %d gates reopened",
		o.struck.Format("15:04:05.000"), o.name, o.master, o.healed.Sub(o.struck).Round(time.Millisecond),
		o.over.Sub(o.struck).Round(time.Millisecond), o.next, o.promotions, o.reopened)
}

func newChaos(t *testing.T, seed uint64, kind chaosKind) *chaos {
	t.Helper()
	members, store := kind.members, kind.store
	dir := folder(t)
	c := &chaos{
		chaosKind: kind, draw: rand.New(rand.NewPCG(seed, uint64(members))), data: map[string]volume{}, replaced: map[string]bool{},
		posted: filepath.Join(dir, "posted"), sunk: filepath.Join(dir, "sink"), began: time.Now(),
		lined: filepath.Join(dir, "lines"), appended: filepath.Join(dir, "appended"),
		parts:   &cluster.Lines{In: filepath.Join(dir, "parts"), Out: filepath.Join(dir, "taken"), Journal: "taken.log"},
		grouped: newGroupedFlows(dir),
		pairs:   cluster.NewPairs(dir, pairsTimeout),
		keyed:   newKeyedFlow(dir),
	}
	properties := map[string]string{
		"failover.delay": "300", "failover.retries": "5", "cachesync.store": store, "cachesync.interface": "eth0", "stop.timeout": "20s",
	}
	properties["failover.members"] = strconv.Itoa(members)
	if members > 0 {
		properties["failover.fitness"] = "true"
	}
	adapter := chaosAdapter(dir, c.parts) + c.grouped.workflows() + c.pairs.Workflows() + c.keyed.workflow()
	s := layOutWith(t, cluster.Options{Dir: dir, Nodes: 3, Properties: properties, Adapter: adapter, Journal: "journal.log"})
	if kind.fromInit {
		s.initialise("10.77.0.1", func(string) []string { return []string{"--members", strconv.Itoa(members)} })
	}
	for _, node := range s.Nodes {
		if dir := filepath.Join(node.Dir, "data"); kind.fromInit {
			d := newExt4Disk(t, dir, dataSize)
			c.data[node.ID], c.powered = d, append(c.powered, d)
		} else {
			c.data[node.ID] = newDisk(t, dir, dataSize)
		}
	}
	for _, out := range []string{s.Out, c.posted, c.appended, c.parts.Out, c.pairs.Out} {
		c.outs = append(c.outs, newDisk(t, out, outSize))
	}
	c.outs = append(c.outs, newDisk(t, c.keyed.out, outSize))
	for _, flow := range c.grouped {
		c.outs = append(c.outs, newDisk(t, flow.out, outSize))
	}
	for _, folder := range []string{c.sunk, c.lined, c.parts.In, c.pairs.Orders, c.pairs.Payments} {
		if err := os.Mkdir(folder, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	c.sink.serve(t, s.net)
	if *chaosNotify {
		c.recordNotifications(s)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	c.field = &field{stage: s, gates: watchGates(t, s.Nodes, 25*time.Millisecond), journals: s.Journals()}
	c.load()
	return c
}

// load begins the loads.
func (c *chaos) load() {
	ctx, cancel := context.WithCancel(context.Background())
	c.end = cancel
	c.t.Cleanup(func() {
		cancel()
		c.loads.Wait()
	})
	c.loads.Go(func() { c.want, c.faults[0] = feed(ctx, c.Cluster, c.In, "file", 20*time.Millisecond) })
	c.loads.Go(func() { c.sinkWant, c.faults[1] = feed(ctx, c.Cluster, c.sunk, "sunk", 20*time.Millisecond) })
	c.loads.Go(func() { c.appendWant, c.faults[2] = feed(ctx, c.Cluster, c.lined, "line", 40*time.Millisecond) })
	c.loads.Go(func() { c.faults[3] = feedParts(ctx, c.Cluster, c.parts, 40*time.Millisecond) })
	c.callers = callers{net: c.net, sent: map[string]string{}, answered: map[string]time.Time{}, others: map[string]int{}}
	for _, node := range c.Nodes {
		for _, caller := range []string{"a", "b"} {
			c.loads.Go(func() { c.callers.call(ctx, node.ID, caller) })
		}
	}
}

// suffer lets the next fault of the deck happen, and waits until all is well again.
func (c *chaos) suffer() {
	c.t.Helper()
	if len(c.deck) == 0 {
		c.deck = c.blows()
		c.draw.Shuffle(len(c.deck), func(i, j int) { c.deck[i], c.deck[j] = c.deck[j], c.deck[i] })
	}
	b := c.deck[0]
	c.deck = c.deck[1:]
	// Drawn always, so that the draws do not depend on what happens.
	calm, hold, whom := c.between(500, 2000), c.between(1000, 4000), c.draw.IntN(2)

	master := c.settled()
	<-time.After(calm) // Faults come at any moment.
	c.feedPairs()
	c.feedKeyed()
	c.burst()
	o := ordeal{name: b.name, master: master.ID, torn: c.members == 0 && b.apart, struck: time.Now()}
	before, reopened := c.promoted(), c.reopened()
	pids := c.pids()
	clear(c.replaced)
	// Whatever becomes of it, it is in the timeline.
	defer func() {
		c.ordeals = append(c.ordeals, o)
		c.t.Log(o)
	}()
	undo := b.strike(master, c.others(master)[whom])
	if b.led {
		c.leads(c.others(master))
	} else {
		<-time.After(hold)
	}
	o.healed = time.Now()
	if undo != nil {
		undo()
	}
	next := c.settled()
	o.next = next.ID
	if err := cluster.CheckAccounts(c.gates.status(next.ID), false, c.keyed.blocked()); err != nil {
		c.t.Errorf("%s: after %s: %v", next.ID, o.name, err)
	}
	o.over = time.Now()
	o.promotions, o.reopened = c.promoted()-before, c.reopened()-reopened
	if b.moves != nil && o.promotions != *b.moves {
		c.t.Errorf("%s: %d promotions, want %d", o.name, o.promotions, *b.moves)
	}
	for _, node := range c.Nodes {
		if same := node.PID() == pids[node.ID]; !node.Running() || same == c.replaced[node.ID] {
			c.t.Errorf("%s: after %s it runs: %v, in the same process: %v", node.ID, o.name, node.Running(), same)
		}
	}
}

// between draws a time in milliseconds.
func (c *chaos) between(least, most int) time.Duration {
	return time.Duration(least+c.draw.IntN(most-least)) * time.Millisecond
}

// finish ends the loads, waits until everything that is under way has come to its end, stops all nodes, and counts.
func (c *chaos) finish() {
	c.t.Helper()
	c.end()
	c.loads.Wait()
	if err := errors.Join(c.faults[:]...); err != nil {
		c.t.Fatal(err)
	}
	c.freeKey()
	if c.drain() {
		c.gates.stop()
		if err := c.Stop(c.within()); err != nil {
			c.t.Error(err)
		}
	}
	c.count()
}

// drain waits until no folder and no mirror has a message any more. It does not end the test if that does not come:
// which messages are missing says more.
func (c *chaos) drain() bool {
	c.t.Helper()
	ctx, fewestFiles, fewestEntries := c.within(), math.MaxInt, math.MaxInt
	for {
		err := c.rest()
		if err == nil {
			return true
		}
		// A slow machine gets more time for as long as it makes progress. Reading a file may enlarge the mirror.
		if files, entries := c.waitingFiles(), c.mirrorEntries(); files < fewestFiles || entries < fewestEntries {
			ctx, fewestFiles, fewestEntries = c.within(), min(files, fewestFiles), entries
		}
		select {
		case <-ctx.Done():
			c.t.Errorf("waited %v until all messages are done: %v", patience, err)
			for _, node := range c.Nodes {
				out, err := node.Command(c.t.Context(), "failed", "list")
				c.t.Logf("%s: failed list: %s %v", node.ID, out, err)
			}
			return false
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// inputs returns all input folders.
func (c *chaos) inputs() []string {
	folders := []string{c.In, c.sunk, c.lined, c.parts.In, c.pairs.Orders, c.pairs.Payments, c.keyed.in}
	for _, flow := range c.grouped {
		folders = append(folders, flow.in)
	}
	return folders
}

// waitingFiles counts the files in all input folders.
func (c *chaos) waitingFiles() (total int) {
	for _, folder := range c.inputs() {
		waiting, _ := cluster.WaitingIn(folder) // rest reports the error
		total += waiting
	}
	return total
}

// mirrorEntries returns the size of the largest mirror.
func (c *chaos) mirrorEntries() (most int) {
	for _, node := range c.Nodes {
		most = max(most, int(c.gates.status(node.ID).GetMirror().GetEntries()))
	}
	return most
}

func (c *chaos) rest() error {
	for _, folder := range c.inputs() {
		if waiting, err := cluster.WaitingIn(folder); err != nil || waiting > 0 {
			return errors.Join(fmt.Errorf("%d files wait in %s", waiting, folder), err)
		}
	}
	master, err := c.gates.settled(c.Nodes, 0, time.Now().Add(-time.Second))
	if err != nil {
		return err
	}
	entries := int(c.gates.status(master.ID).GetMirror().GetEntries())
	if *chaosNotify {
		entries-- // the memo with the incidents
	}
	all, err := waitingFor(c.t.Context(), master)
	c.held, c.refused = nil, nil
	for _, m := range c.grouped.takeRefused(all) {
		if m.GetWorkflow() == cluster.LinesWorkflow && !m.GetHeld() {
			c.refused = append(c.refused, m.GetError())
		} else {
			c.held = append(c.held, m)
		}
	}
	if held := len(c.held); err == nil && (entries > len(all) || held > 0 && c.members > 0) {
		err = fmt.Errorf("the mirror has %d messages; %d were refused, and %d are held for an operator", entries, len(c.refused), held)
	}
	return errors.Join(err, cluster.CheckAccounts(c.gates.status(master.ID), true, nil))
}

// waitingFor are the messages that wait for an operator.
func waitingFor(ctx context.Context, master *cluster.Node) ([]*controlv1.FailedMessage, error) {
	out, err := master.Command(ctx, "failed", "list", "-o", "json")
	if err != nil {
		return nil, err
	}
	list := &controlv1.ListFailedResponse{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(out), list); err != nil {
		return nil, err
	}
	return list.GetMessages(), nil
}

// countHeld sees that messages wait for an operator only where there may have been two masters: the one has finished what the
// other had in flight, and has stood down.
func (c *chaos) countHeld() {
	c.t.Helper()
	for _, m := range c.held {
		// It was in flight when the fault struck, or came later.
		came := time.Unix(0, m.GetReceivedUnixNano())
		of := lastBefore(c.ordeals, came)
		around := c.ordeals[max(0, of):min(len(c.ordeals), of+2)]
		if !slices.ContainsFunc(around, func(o ordeal) bool { return o.torn }) {
			c.t.Errorf("%s of %s, which came in at %s, waits for an operator: %s", m.GetMessageId(), m.GetWorkflow(), clock(came), m.GetError())
		}
	}
	c.t.Logf("%d messages that have come out wait for an operator", len(c.held))
}

// count counts the messages of all flows.
func (c *chaos) count() {
	c.t.Helper()
	c.callers.mu.Lock() // nobody calls any more
	defer c.callers.mu.Unlock()
	unanswered := func(name string) bool { _, ok := c.callers.answered[name]; return !ok }
	concerned := c.countFlow("files", cluster.Flow{In: c.In, Out: c.Out, Journal: "journal.log"}, c.want)
	concerned = append(concerned,
		c.countFlow("requests", cluster.Flow{Out: c.posted, Journal: "posted.log", Optional: unanswered}, c.callers.sent)...)
	c.t.Logf("files and requests: %d repeats were recognised by the fs producer", c.recognised())
	c.t.Logf("requests: %d answered with 200; the others: %v", len(c.callers.answered), c.callers.others)

	c.reckon()
	c.tear()
	s := countSunk(c.sinkWant, c.sink.taken(), c.ordeals)
	c.t.Logf("sink: %v", s)
	c.countHeld()
	for _, fault := range s.faults {
		c.t.Errorf("sink: %s", fault)
	}
	concerned = append(concerned, s.concerned...)
	concerned = append(concerned, c.countAppended()...)
	c.countParts()
	c.countGrouped()
	c.countPairs()
	c.countKeyed()

	c.read()
	o := orderOf(c.writes)
	for _, w := range o.after {
		c.t.Errorf("%s has written %s in term %s at %v, after the first write of a later term", w.Node, w.File, w.Term, w.named)
		concerned = append(concerned, w.MessageID)
	}
	if most, twice := overlap(spans(c.gates.since(time.Time{}))); c.members > 0 && most > 1 {
		c.t.Errorf("%d gates were open at once, for %v", most, twice)
	}
	c.t.Logf("%d faults in %v, terms %v", len(c.ordeals), time.Since(c.began).Round(time.Second), o.terms)
	const most = 10
	slices.Sort(concerned)
	for _, name := range concerned[:min(most, len(concerned))] {
		c.evidence(name)
	}
}

// recognised is how often an fs producer has found that it had written a message already: how often a fault came
// between a write and the end of its message, so that duplicated=0 means something.
func (c *chaos) recognised() int {
	return sum(c.said("message was produced before, nothing is written"))
}

// reopened is how often a gate has opened again in the same term.
func (c *chaos) reopened() int { return sum(c.said(reopening)) }

const reopening = "the lease came back"

// reckon counts what has come of each fault until the next one: a machine that is busy lets a lease lapse when all is well again, too.
func (c *chaos) reckon() {
	until := time.Now()
	for i := range slices.Backward(c.ordeals) {
		o := &c.ordeals[i]
		o.promotions, o.reopened = c.saidBetween(o.struck, until, promotion), c.saidBetween(o.struck, until, reopening)
		until = o.struck
	}
}

// tear marks the faults after which two gates were seen open.
func (c *chaos) tear() {
	if c.members > 0 {
		return
	}
	until := time.Now()
	for i := range slices.Backward(c.ordeals) {
		o := &c.ordeals[i]
		samples := c.gates.since(o.struck)
		for node := range samples {
			samples[node] = slices.DeleteFunc(samples[node], func(s sample) bool { return s.sent.After(until) })
		}
		if most, _ := overlap(spans(samples)); most > 1 {
			o.torn = true
		}
		until = o.struck
	}
}

func (c *chaos) countFlow(what string, flow cluster.Flow, want map[string]string) (concerned []string) {
	c.t.Helper()
	result, err := c.VerifyFlow(flow, want)
	if err != nil {
		c.t.Error(err)
	}
	c.t.Logf("%s: messages=%d lost=%d duplicated=%d", what, result.Messages, result.Lost, result.Duplicated)
	for i, fault := range result.Faults {
		if i == 20 {
			c.t.Errorf("%s: and %d more", what, len(result.Faults)-i)
			break
		}
		c.t.Errorf("%s: %s", what, fault)
	}
	return append(result.LostNames, result.DuplicatedNames...)
}

// countParts counts the messages with several parts.
func (c *chaos) countParts() {
	c.t.Helper()
	summary, faults, err := c.parts.Check(c.Cluster, c.refused)
	if err != nil {
		c.t.Error(err)
	}
	c.t.Logf("parts: %s", summary)
	for _, fault := range faults[:min(len(faults), 20)] {
		c.t.Errorf("parts: %s", fault)
	}
}

// evidence says what is known of a message: its writes, its receipts, and the lines of the logs that speak of it.
func (c *chaos) evidence(name string) {
	c.t.Helper()
	words := []string{name}
	var lines []string
	for _, journal := range []string{"journal.log", "posted.log"} {
		writes, err := c.JournalsAt(journal).Next()
		if err != nil {
			c.t.Error(err)
		}
		for _, w := range writes {
			content, _ := os.ReadFile(w.File)
			if strings.Contains(w.File, name) || strings.Contains(string(content), `"`+name+`"`) {
				words = append(words, w.MessageID)
				lines = append(lines, fmt.Sprintf("%s %s has written %s in term %s", clock(w.Time()), w.Node, filepath.Base(w.File), w.Term))
			}
		}
	}
	for _, r := range c.sink.taken() {
		if r.name == name {
			words = append(words, r.id)
			lines = append(lines, fmt.Sprintf("%s the sink has got it from %s in term %s, marked: %v", clock(r.at), r.node, r.term, r.marked))
		}
	}
	for _, r := range c.appendReceipts {
		if r.name == name {
			words = append(words, r.id)
			lines = append(lines, fmt.Sprintf("%s %s has appended it in term %s, marked: %v", clock(r.at), r.node, r.term, r.marked))
		}
	}
	c.callers.mu.TryLock()
	if at, ok := c.callers.answered[name]; ok {
		lines = append(lines, fmt.Sprintf("%s it was answered with 200", clock(at)))
	}
	slices.Sort(words)
	for _, node := range c.Nodes {
		for _, line := range node.Log.Lines(0) {
			if slices.ContainsFunc(slices.Compact(words), func(word string) bool { return strings.Contains(line.Raw, word) }) {
				lines = append(lines, clock(line.Time)+" "+node.ID+" says "+line.Raw)
			}
		}
	}
	slices.Sort(lines)
	c.t.Logf("%s:\n%s", name, strings.Join(lines, "\n"))
}

// clock is how all times in the evidence are written, so that its lines can be sorted.
func clock(at time.Time) string { return at.UTC().Format("15:04:05.000") }
