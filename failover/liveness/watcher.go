// Package liveness notices when the process of another node's host has ended. Any election can use it. The host keeps a TCP listener open
// for as long as it may be working, and reports its address to the election (Liveness in a host's report); the election advertises it to
// the other nodes, and they watch it with a Watcher.
package liveness

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/wire"
	"github.com/understudy-ha/understudy/internal/oserr"
	"github.com/understudy-ha/understudy/internal/wait"
)

// Dialer opens a TCP connection to an IP address and port. An error for which oserr.Refused holds means that the remote kernel is alive and
// no process listens there.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// NetDialer returns the Dialer of the system. It sends no keep-alives: a dead link is the heartbeat's matter.
func NetDialer() Dialer {
	dialer := &net.Dialer{KeepAlive: -1, Control: oserr.RefusePromptly}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	}
}

// The limits of the watch: how long a connection and its hello may take, and the first pause between two
// attempts, which doubles up to one delay.
const (
	minPatience = 100 * time.Millisecond
	maxPatience = time.Second
	firstPause  = time.Millisecond
)

// Evidence is looked for allLooks times, the second one after secondLook, and the next after twice that. The master's plugin outlives
// its host by some milliseconds, more on a busy machine, and a heartbeat that it sends then contradicts the evidence: without another look
// the others would wait for silence. Sooner than lookPause it would object again without having looked itself.
const (
	allLooks   = 3
	secondLook = lookPause + 2*time.Millisecond
)

// A master that looks after its own host before it objects to a claim has half of the time for that which the claim leaves it,
// and does it no more often than each lookPause, so that no flood of claims can keep it from everything else. When the port
// refuses, noticePatience is left for the end of the connection, or the objection would come too late.
const (
	lookPatience   = election.LastWord / 2
	noticePatience = election.LastWord / 6
	lookPause      = 10 * time.Millisecond
)

// Watcher looks for evidence that the process of the master's host is gone; a master can watch its own. It keeps a connection to it, whose
// end is no evidence yet: the process may have closed it, or something on the way. But when a new one is refused then no process listens
// there any more. Only a process that has been met, and has identified itself, can be gone: a port that never answered proves nothing.
type Watcher struct {
	Settings
	// patience is for a connection and its hello.
	patience time.Duration

	// targets holds the latest thing to watch, gone is for what was found.
	targets chan election.Watch
	gone    chan election.PeerGone
	// questions holds the latest host to be asked whether it works, lives is for what it says.
	questions chan election.Watch
	lives     chan election.PeerLives
	// met is the last process that the Watcher was connected with.
	met atomic.Pointer[meeting]
	// looks is how often evidence of last, which was watched last, still counts. One goroutine at a time uses them.
	last  election.Watch
	looks int
	// lookedAt is when GoneNow last looked.
	lookedAt time.Duration
}

// meeting is a connection to a process; over is closed when it has ended.
type meeting struct {
	with election.Watch
	over chan struct{}
}

// Settings are what a Watcher needs to know.
type Settings struct {
	// Cluster is the name of the nodes' cluster: a process of another cluster is ignored.
	Cluster string
	// Delay is the longest pause between two attempts to reach a process.
	Delay time.Duration
	Dial  Dialer
	Clock func() time.Duration
	Log   *slog.Logger
	// OrderlyEnd: a connection that was reset is no evidence, because a firewall can do that. When a process dies its system closes the
	// connection in order, except on Windows.
	OrderlyEnd bool
}

// New returns a Watcher that does nothing before Run.
func New(set Settings) *Watcher {
	return &Watcher{
		Settings: set, patience: min(max(set.Delay, minPatience), maxPatience),
		targets: make(chan election.Watch, 1), gone: make(chan election.PeerGone),
		questions: make(chan election.Watch, 1), lives: make(chan election.PeerLives),
	}
}

// Turn makes the Watcher look at something else; the zero Watch is nothing. It is called from one goroutine at a time.
func (w *Watcher) Turn(target election.Watch) { replace(w.targets, target) }

// Gone gives what was found. The last evidence may be followed by the same once more: what the node has written just before its death can
// arrive later than the evidence.
func (w *Watcher) Gone() <-chan election.PeerGone { return w.gone }

// Lives gives the answers to Ask.
func (w *Watcher) Lives() <-chan election.PeerLives { return w.lives }

// Ask has a host asked whether it works, as soon as the question before has been answered or given up. It is called from one goroutine at a
// time.
func (w *Watcher) Ask(host election.Watch) { replace(w.questions, host) }

// replace puts the latest into a channel of capacity 1 that one goroutine fills.
func replace[T any](c chan T, latest T) {
	select {
	case <-c:
	default:
	}
	c <- latest
}

// askHosts asks, one host at a time, until ctx ends. Only the process that was met under that address counts, and only its answer about
// that term.
func (w *Watcher) askHosts(ctx context.Context) {
	for {
		var host election.Watch
		select {
		case host = <-w.questions:
		case <-ctx.Done():
			return
		}
		if checkAddress(host.Liveness.Address) != nil {
			continue
		}
		asked := w.Clock()
		conn, hello, got := w.meet(ctx, host)
		if got != alive {
			continue
		}
		_ = conn.Close()
		if hello.Term != host.Term.Number {
			continue
		}
		select {
		case w.lives <- election.PeerLives{Asked: asked, Watch: host, Open: hello.Open}:
		case <-ctx.Done():
			return
		}
	}
}

// Connected reports whether the Watcher has a connection to that process.
func (w *Watcher) Connected(target election.Watch) bool {
	met := w.met.Load()
	if met == nil || met.with != target {
		return false
	}
	select {
	case <-met.over:
		return false
	default:
		return true
	}
}

// GoneNow looks at once for the same evidence as the watch: the connection has ended, and another one is refused. No answer in
// time is no, and so is a second call within lookPause. It is called from one goroutine at a time.
func (w *Watcher) GoneNow(ctx context.Context, target election.Watch) bool {
	now := w.Clock()
	if now-w.lookedAt < lookPause {
		return false
	}
	w.lookedAt = now
	met := w.met.Load()
	if met == nil || met.with != target {
		return false
	}
	attempt, cancel := context.WithTimeout(ctx, lookPatience)
	defer cancel()
	conn, err := w.Dial(attempt, target.Liveness.Address)
	if err == nil {
		_ = conn.Close()
		return false
	}
	if !oserr.Refused(err) {
		return false
	}
	// The kernel closes both within microseconds; that the connection has ended is noticed by another goroutine.
	select {
	case <-met.over:
		return true
	case <-time.After(noticePatience):
		return false
	}
}

// Run watches, and asks, until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var asking, watching sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() { w.askHosts(ctx) })
	var target election.Watch
	for ctx.Err() == nil {
		life, stop := context.WithCancel(ctx)
		if current := target; !current.Term.IsZero() {
			watching.Go(func() { w.watch(life, current) })
		}
		select {
		case target = <-w.targets:
		case <-ctx.Done():
		}
		stop()
		watching.Wait()
	}
}

// answer is what came of an attempt to meet a process.
type answer uint8

const (
	// noAnswer proves nothing: silence, an unreachable network, an unknown process.
	noAnswer answer = iota
	// alive: it was met.
	alive
	// refused: no process listens there.
	refused
	// replaced: another process of the same node listens there.
	replaced
)

func (w *Watcher) watch(ctx context.Context, target election.Watch) {
	if err := checkAddress(target.Liveness.Address); err != nil {
		w.Log.Warn("the master's process cannot be watched; its crash is noticed by its silence only",
			"peer", target.Term.Node, "error", err)
		return
	}
	if w.last != target {
		w.last, w.looks = target, 0
	}
	var pause time.Duration
	for {
		if w.looks > 0 && w.looks < allLooks {
			pause = max(pause, secondLook<<(allLooks-1-w.looks))
		}
		if !wait.Sleep(ctx, pause) {
			return
		}
		conn, _, got := w.meet(ctx, target)
		switch {
		case ctx.Err() != nil:
			return
		case got == alive:
			w.looks = allLooks
			lasted, inOrder := w.hold(ctx, conn, target)
			if w.OrderlyEnd && !inOrder {
				w.looks = 0
			}
			if lasted {
				pause = 0
				continue
			}
		case w.looks > 0 && (got == refused || got == replaced):
			select {
			case w.gone <- election.PeerGone{At: w.Clock(), Watch: target}:
			case <-ctx.Done():
			}
			// Whatever becomes of the last, the evidence is spent then: a new one has to meet the process again.
			w.looks--
		}
		pause = min(max(2*pause, firstPause), w.Delay)
	}
}

// meet connects to a process and listens to its hello. Both are given if it is alive.
func (w *Watcher) meet(ctx context.Context, target election.Watch) (net.Conn, wire.Hello, answer) {
	attempt, cancel := context.WithTimeout(ctx, w.patience)
	defer cancel()
	conn, err := w.Dial(attempt, target.Liveness.Address)
	if err != nil {
		if oserr.Refused(err) {
			return nil, wire.Hello{}, refused
		}
		w.Log.Debug("no answer from the master's process", "peer", target.Term.Node, "error", err)
		return nil, wire.Hello{}, noAnswer
	}
	unhang := context.AfterFunc(attempt, func() { _ = conn.Close() })
	hello, err := readHello(conn)
	if !unhang() && err == nil {
		err = context.Cause(attempt) // It came too late: the connection is closed already.
	}
	switch {
	case err != nil:
	case hello.Cluster != w.Cluster || hello.NodeID != target.Term.Node:
		err = fmt.Errorf("hello: that of node %s in cluster %s", hello.NodeID, hello.Cluster)
	case hello.Process != target.Liveness.Process:
		_ = conn.Close()
		return nil, wire.Hello{}, replaced
	default:
		return conn, hello, alive
	}
	_ = conn.Close()
	w.Log.Debug("no answer from the master's process", "peer", target.Term.Node, "error", err)
	return nil, wire.Hello{}, noAnswer
}

func readHello(conn io.Reader) (wire.Hello, error) {
	line, err := bufio.NewReader(io.LimitReader(conn, wire.MaxHello)).ReadString('\n')
	if err != nil {
		return wire.Hello{}, err
	}
	return wire.ParseHello(line)
}

// hold keeps a connection until it ends. It reports whether it lasted: one that does not must not be replaced at once, again and again; and
// whether the other side has closed it in order.
func (w *Watcher) hold(ctx context.Context, conn net.Conn, target election.Watch) (lasted, inOrder bool) {
	begun := w.Clock()
	met := &meeting{with: target, over: make(chan struct{})}
	w.met.Store(met)
	defer close(met.over)
	unhang := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer unhang()
	defer conn.Close()
	// Nothing is sent after the hello. Whatever the read returns with, the connection is of no more use.
	_, err := conn.Read(make([]byte, 1))
	return w.Clock()-begun >= w.Delay, errors.Is(err, io.EOF)
}

// checkAddress refuses names, so that no datagram can make this node ask a name server, and addresses that mean
// something else on each machine.
func checkAddress(address string) error {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("liveness address: %w", err)
	}
	if ip := parsed.Addr().Unmap(); parsed.Port() == 0 || ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "" {
		return errors.New("liveness address: " + address + " cannot be reached from another node")
	}
	return nil
}
