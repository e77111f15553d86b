package connect

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// greeter returns a server that greets so many connections, and then sends nothing.
func greeter(t *testing.T, connections int) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for range connections {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = conn.Write([]byte{1})
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	return listener
}

func TestOnlyAFrozenServerWithAnAlternativeIsGivenUp(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for probes")
	}
	t.Parallel()
	const all = 100
	var running sync.WaitGroup
	defer running.Wait()
	for name, test := range map[string]struct {
		own, other          int
		dialer              Dialer
		idle, drains, given bool
	}{
		"frozen":                    {own: 1, other: all, given: true},
		"frozen from the beginning": {other: all, given: true},
		"slow":                      {own: all, other: all},
		"slow to greet, and listed": {other: all, dialer: Dialer{Listed: true}},
		"finishing its requests":    {own: 1, other: all, drains: true},
		"the other is frozen too":   {own: 1},
		"idle":                      {own: 1, other: all, idle: true},
		"with unconfirmed data":     {own: 1, other: all, dialer: Dialer{OneWay: true}},
	} {
		server := greeter(t, test.own)
		test.dialer.Greeting, test.dialer.Peers = Send(""), []string{greeter(t, test.other).Addr().String()}
		conn, err := test.dialer.DialContext(t.Context(), "tcp", server.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		limit := probeAfter + probeTime + 3*checkEvery/2
		if test.given {
			limit = time.Minute
		}
		if test.idle {
			conn.(*Conn).MeasureWait(func() time.Duration { return 0 })
		}
		running.Go(func() {
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(limit))
			if _, _ = conn.Read(make([]byte, 1)); test.drains {
				_ = server.Close()
			}
			if _, err := conn.Read(make([]byte, 1)); errors.As(err, new(silenceError)) != test.given {
				t.Errorf("%s: the connection ends with %v", name, err)
			}
		})
	}
}

func TestConnectionsShareAProbe(t *testing.T) {
	const connections = 10
	var sent atomic.Int64
	server, began := greeter(t, 0).Addr().String(), time.Now()
	probes.Delete(server) // an earlier test may have had the port
	for range connections {
		conn, err := Dialer{Greeting: func(net.Conn, string) { sent.Add(1) }}.DialContext(t.Context(), "tcp", server)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.(*Conn).probeOwn(time.Minute); !errors.Is(err, io.EOF) {
			t.Errorf("a probe without an answer returns %v", err)
		}
		_ = conn.Close()
	}
	if most := 2 + int64(time.Since(began)/probeAfter); sent.Load() == 0 || sent.Load() > most {
		t.Errorf("%d connections have sent %d probes", connections, sent.Load())
	}
}

func TestOpenConnectionIsNoIsolation(t *testing.T) {
	var dials Dials
	ctx := dials.Observe(t.Context())
	if reportDial(ctx, io.EOF); dials.Isolated() == nil {
		t.Error("a failed dial is not reported")
	}
	conn, err := Dialer{}.DialContext(ctx, "tcp", greeter(t, 0).Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if reportDial(ctx, io.EOF); dials.Isolated() != nil {
		t.Error("a failed dial is reported beside an open connection")
	}
}

func TestPatienceReturns(t *testing.T) {
	p, now := patience{answered: 5}, time.Now()
	for i, check := range []struct{ after, waited, limit time.Duration }{
		{0, time.Minute, 32 * probeAfter}, {time.Second, 0, 2 * probeAfter}, {quickFor, 2 * probeAfter, 2 * probeAfter}, {quickFor, 0, probeAfter},
	} {
		now = now.Add(check.after)
		if due := p.exhausted(check.waited, now); p.limit() != check.limit || due != (check.waited >= check.limit) {
			t.Errorf("check %d: the limit is %s, and a probe is due: %t", i, p.limit(), due)
		}
	}
}

func TestDroppedConnectionIsCollected(t *testing.T) {
	t.Parallel()
	conn, err := Dialer{}.DialContext(t.Context(), "tcp", greeter(t, 0).Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	for life, began := conn.(*Conn).life, time.Now(); life.Err() == nil; time.Sleep(checkEvery / 4) {
		if runtime.GC(); time.Since(began) > time.Minute {
			t.Fatal("the connection is still open")
		}
	}
}

func TestOnlyAServerThatHasAnsweredAProbeCanMissOne(t *testing.T) {
	var single, usual pulse
	now := time.Now()
	later := now.Add(time.Second)
	for i := range firstProbes + 1 {
		if due := single.due(now, later); due != (i < firstProbes) || single.note(context.DeadlineExceeded, now) {
			t.Errorf("a server for one connection, probe %d: due is %t, or it is reported", i, due)
		}
	}
	if usual.note(io.EOF, now) || usual.due(now, now) || usual.due(later, later) {
		t.Error("a server that answers is reported, or probed too early")
	}
	if !usual.due(now, later) || !usual.note(context.DeadlineExceeded, later) || usual.note(nil, later) {
		t.Error("a frozen server is not reported exactly until it answers")
	}
}

func TestServerThatSendsWhileItIgnoresProbesIsNotFrozen(t *testing.T) {
	now := time.Now()
	heard, later := now.Add(time.Second), now.Add(time.Minute)
	for _, full := range []bool{false, true} {
		p := pulse{answered: now}
		if !p.note(context.DeadlineExceeded, now) || !p.due(heard, now) {
			t.Fatal("the server is not reported, or not probed as soon as it sends")
		}
		if !full {
			p.note(nil, heard)
		}
		if reported := p.due(heard, later) && p.note(context.DeadlineExceeded, later); reported == full {
			t.Errorf("the server is full: %t; it is reported again: %t", full, reported)
		}
	}
}

func TestStallOfOneConnectionSparesASource(t *testing.T) {
	conn := &Conn{life: t.Context(), address: "source.test:1"}
	for cause, want := range map[error]error{errDead: errDead, errFrozen: errFrozen, errUnread: nil} {
		stalls.set(conn, cause)
		if sender, receiver := Stalled(conn.address), StalledSource(conn.address); !errors.Is(sender, cause) || !errors.Is(receiver, want) {
			t.Errorf("%v: a sender gets %v, and a receiver %v", cause, sender, receiver)
		}
	}
}
