package monitor

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/incident"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// incidentMemo is a node's view of the incidents in the mirror of its pair.
type incidentMemo struct{ *fakeNode }

func (m incidentMemo) LoadState(context.Context) (text string, _ error) {
	m.locked(func() { text = m.incidentMirror })
	return text, nil
}

func (m incidentMemo) SaveState(_ context.Context, text string) error {
	m.locked(func() {
		if m.mirrored && m.master == m.id {
			m.incidentMirror = text
		}
	})
	return nil
}

// Either way of travelling gives the standby the incidents of a master that is dead afterwards, and its file keeps them over a restart.
func TestIncidentsOutliveTheirMaster(t *testing.T) {
	for name, keyed := range map[string]bool{"by the exchange": true, "by the mirror": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, start := newPair(t, keyed, !keyed), time.Now()
				p.locked(func() { p.waiting = 3 })
				time.Sleep(5*time.Minute + time.Second)
				p.deliver()
				time.Sleep(time.Minute)
				p.nodes["a"].stop()
				p.nodes["b"].stop()
				p.locked(func() { p.master, p.incidentMirror = "b", "" })
				p.start("b")
				got := p.nodes["b"].monitor.Incidents(&controlv1.IncidentQuery{SinceUnixNano: start.UnixNano()}).Incidents
				near := func(unixNano int64, want time.Duration) bool {
					return (time.Unix(0, unixNano).Sub(start) - want).Abs() <= 2*interval
				}
				if len(got) != 1 || got[0].Code != health.Stalled.String() || !near(got[0].StartUnixNano, 0) || !near(got[0].EndUnixNano, 5*time.Minute) {
					t.Errorf("got %v", got)
				}
			})
		})
	}
}

func TestIncidentsDoNotDelayATakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, false, true)
		p.locked(func() { p.waiting = 3 })
		time.Sleep(5*time.Minute + time.Second)
		p.locked(func() { p.master, p.incidentMirror = "b", "" })
		for _, want := range []bool{false, true} {
			time.Sleep(memoAfter)
			p.locked(func() {
				if written := p.incidentMirror != ""; written != want {
					t.Errorf("the memo is written: %v, want %v", written, want)
				}
			})
		}
	})
}

// blockedMemo is the mirror of a master that waits for standbys.
type blockedMemo struct{}

func (blockedMemo) LoadState(context.Context) (string, error) { return "", nil }

func (blockedMemo) SaveState(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestIncidentsAreFiledWhileTheMirrorWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		k := quietIncidents(dir)
		k.stored.Memo = blockedMemo{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go k.keep(ctx)
		for _, code := range []string{"first", "second"} {
			alarm := incident.Alarm{Code: health.ParseCode(code), Seen: incident.At(time.Now()), Ended: true}
			if err := k.merge(encodeIncidents(incident.Snapshot{Alarms: []incident.Alarm{alarm}}).Text); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * interval)
		}
		if got := quietIncidents(dir).log.Ended(); got != 2 {
			t.Errorf("the file has %d alarms, want 2", got)
		}
	})
}

// storedIncidents is a file of version 0.8.0.
const storedIncidents = "H4sIAAAAAAACAyVPQQ7CMAz7Csp5h23ApVeegTiENRsTXYPSlIEQfycZt9q1Y/sDI8vEqpQhHNu2AUwoS4Fw/sDAkSBAUUyJIjSwstzHxKuRLJGkGFeUHoYfwrEOJMbkvy" +
	"139h5umDMlgytdDfN4StUsAkGlktlJno6gRftO9NzEI85pzpMf4JoVQt+A0kv9LO8saxIqnj5gLR6m80JcdeuDYrqu9TGCc7Hmod+Qi2zZ3lN972FjKUeX/Otc3x7Rw/fy/QE/QGCXGwEAAA=="

func TestStoredIncidentsAreRead(t *testing.T) {
	want := incident.Alarm{
		Code: health.Stalled, Workflow: "orders", Step: "producer", Node: "n1", Channel: "web", OfCluster: true, Server: "0a", Level: health.Failing, Count: 2,
		Text: "no progress", Cause: "timeout", Start: 1000, Raised: 2000, Times: 3, Seen: 4000, Ended: true, By: "n2",
	}
	if got, err := decodeIncidents(storedIncidents); err != nil || got.Forgotten != 500 || len(got.Alarms) != 1 || got.Alarms[0] != want {
		t.Errorf("got %+v, %v", got, err)
	}
}

func quietIncidents(dir string) *incidents {
	return newIncidents(&Options{NodeID: "a", DataDir: dir, Log: slog.New(slog.DiscardHandler)})
}

func TestADamagedFileOfIncidentsIsReplaced(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, incidentsFileName), []byte(storedIncidents[:40]), 0o600); err != nil {
		t.Fatal(err)
	}
	k := quietIncidents(dir)
	k.log.Merge(incident.Snapshot{Alarms: []incident.Alarm{{Code: health.DiskFilling, Seen: incident.At(time.Now()), Ended: true}}})
	if err := k.stored.SaveFile(); err != nil || quietIncidents(dir).log.Ended() != 1 {
		t.Errorf("the file was not replaced: %v", err)
	}
}

func TestTheTextOfIncidentsIsBounded(t *testing.T) {
	k, now := quietIncidents(t.TempDir()), incident.At(time.Now())
	var large incident.Snapshot
	for i := range 1500 {
		alarm := incident.Alarm{Code: health.ParseCode(fmt.Sprint(i)), Seen: now + incident.Instant(i), Ended: true}
		for range 10 {
			alarm.Text += rand.Text()
		}
		large.Alarms = append(large.Alarms, alarm)
	}
	k.log.Merge(large)
	text := k.encode()
	got, err := decodeIncidents(text)
	if err != nil || len(text) > maxIncidentText || got.Forgotten == 0 || len(got.Alarms) < 500 {
		t.Errorf("%d bytes with %d alarms, %v", len(text), len(got.Alarms), err)
	}
}

func TestIncidentsAreSentOnlyWhenTheyDiffer(t *testing.T) {
	k := quietIncidents(t.TempDir())
	k.log.Merge(incident.Snapshot{Alarms: []incident.Alarm{{Code: health.DiskFilling, Seen: incident.At(time.Now())}}})
	k.encode()
	k.receive("equal", incidentCopy{Digest: k.encoded.Digest})
	k.receive("empty", incidentCopy{})
	for node, want := range map[string]bool{"equal": false, "unknown": false, "empty": true} {
		if sent := k.copyFor(node).Text != ""; sent != want || k.copyFor(node).Text != "" {
			t.Errorf("%s is sent the text: %v, want %v, and once", node, sent, want)
		}
	}
}

func FuzzDecodeIncidents(f *testing.F) {
	f.Add(storedIncidents)
	f.Fuzz(func(_ *testing.T, text string) {
		if s, err := decodeIncidents(text); err == nil {
			s.Select(incident.Query{}, nil, time.Unix(0, 0))
		}
	})
}
