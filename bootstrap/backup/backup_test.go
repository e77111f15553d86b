package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/backup"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/reserve"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/contract"
)

var term = contract.Term{Number: 7, Node: "a"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mirror is the real table. Its master loses the role after the number of changes in left.
type mirror struct {
	contract.CacheSync
	table *ledger.Table
	left  int
}

func newMirror(t *testing.T, ops ...contract.Op) *mirror {
	m := &mirror{table: ledger.New(ledger.Limits{DedupeCount: 10, DedupeTime: time.Hour}), left: 1000}
	for _, op := range append([]contract.Op{{Kind: cluster.OpTermBegun}}, ops...) {
		op.Time = time.Now().Truncate(time.Millisecond)
		must(t, m.write(op))
	}
	return m
}

func (m *mirror) write(op contract.Op) error {
	return m.table.Apply(&ledger.LogEntry{Position: contract.Position{Term: term, Index: m.table.Position().Index + 1}, Op: op})
}

func (m *mirror) Commit(_ context.Context, _ contract.Term, op contract.Op, _ bool, settle func(contract.CommitResult, error)) {
	m.left--
	switch verdict, err := m.table.Decide(&op); {
	case m.left < 0:
		settle(contract.NotLeading, nil)
	case verdict == ledger.DoneBefore:
		settle(contract.DoneBefore, nil)
	case verdict == ledger.Invalid:
		settle(contract.Invalid, err)
	default:
		settle(contract.Committed, m.write(op))
	}
}

func (m *mirror) Status(context.Context) (contract.MirrorStatus, error) {
	return contract.MirrorStatus{DedupeIDs: uint64(m.table.FinishedLen())}, nil
}

func (m *mirror) run() *ports.Run {
	run := &ports.Run{}
	for _, e := range m.table.Entries() {
		run.InFlight = append(run.InFlight, ports.Entry{Entry: e})
	}
	return run
}

func describe(run *ports.Run) (lines []string) {
	for _, e := range run.InFlight {
		if e.MessageID != ports.RestoredMemo {
			lines = append(lines, fmt.Sprintf("%s|%s|%s|%s|%t", e.MessageID, e.Step, e.Payload, e.Reason, e.PossibleDuplicate))
		}
	}
	return lines
}

func sample(t *testing.T) []byte {
	lost := newMirror(t, []contract.Op{
		{Kind: contract.OpReceived, MessageID: "done", Receipt: "digest"},
		{Kind: contract.OpDone, MessageID: "done", Receipt: cluster.KeepReceipt},
		{Kind: contract.OpReceived, MessageID: "converted", WorkflowID: "w", Payload: []byte("12")},
		{Kind: contract.OpStepped, MessageID: "converted", Step: "cents", Payload: []byte("1200")},
		{Kind: contract.OpReceived, MessageID: "failed", WorkflowID: "w", Payload: []byte("x")},
		{Kind: contract.OpHeld, MessageID: "failed", Reason: "failed: cents: no number"},
		{Kind: contract.OpReceived, MessageID: ports.MemoryPrefix + "w", Payload: []byte("row 9")},
	}...)
	var file bytes.Buffer
	w := backup.NewWriter(&file, "shop", "a", 0)
	for chunk := range lost.table.Snapshot().Chunks(200) {
		must(t, w.AddChunk(translate.FromChunk(&chunk)))
	}
	must(t, w.Close())
	return file.Bytes()
}

func open(t *testing.T, dir string) *backup.Restore {
	r, err := backup.OpenRestore(dir, slog.New(slog.DiscardHandler))
	must(t, err)
	return r
}

func unchanged(*backup.Manifest) (isCopy bool, _ error) { return false, nil }

func unpack(t *testing.T, file []byte) (dir string) {
	dir = t.TempDir()
	_, err := backup.Unpack(bytes.NewReader(file), dir, time.Hour, unchanged)
	must(t, err)
	return dir
}

func TestRestoreIsInterruptedAtEveryChange(t *testing.T) {
	want := []string{"converted|cents|1200||true", "failed||x|failed: cents: no number|true", ports.MemoryPrefix + "w||row 9||false"}
	for changes, complete := 1, false; !complete; changes++ {
		dir, m := unpack(t, sample(t)), newMirror(t)
		if at := open(t, dir).Position(); at.Term.IsZero() || !open(t, dir).Supersedes() {
			t.Fatalf("the election starts from %v", at)
		}
		m.left = changes
		complete = open(t, dir).Apply(t.Context(), m, term, m.run()) == nil
		m.left = 1000
		if err := open(t, t.TempDir()).Apply(t.Context(), m, term, m.run()); (err == nil) != complete {
			t.Fatalf("after %d changes, a node without the backup: %v", changes, err)
		}
		run := m.run()
		must(t, open(t, dir).Apply(t.Context(), m, term, run))
		if !slices.Equal(describe(run), want) || !slices.Equal(describe(m.run()), want) || m.table.Receipt("done") != "digest" {
			t.Fatalf("after %d changes the engine gets %q, and the mirror has %q", changes, describe(run), describe(m.run()))
		}
		if open(t, dir).Pending() || !run.RepeatsUntil.After(time.Now()) {
			t.Fatalf("after %d changes it is still pending, or marks only until %s", changes, run.RepeatsUntil)
		}
	}
}

// With the memo, a stream would refuse the last messages of a large workflow if those of small ones are restored before them.
func TestRestoreKeepsNoReserveAndNoPostponement(t *testing.T) {
	var file bytes.Buffer
	w := backup.NewWriter(&file, "shop", "a", 0)
	postponed := ports.NewMemo(record.NoteMemo("m", record.PostponedNote), "w")
	lost := newMirror(t, ports.NewMemo(reserve.Memo, "yes"), postponed, contract.Op{Kind: contract.OpReceived, MessageID: "m"})
	for chunk := range lost.table.Snapshot().Chunks(200) {
		must(t, w.AddChunk(translate.FromChunk(&chunk)))
	}
	must(t, w.Close())
	m, run := newMirror(t), &ports.Run{}
	must(t, open(t, unpack(t, file.Bytes())).Apply(t.Context(), m, term, run))
	if want := []string{"m||||true"}; !slices.Equal(describe(run), want) || !slices.Equal(describe(m.run()), want) {
		t.Errorf("the engine gets %q, and the mirror has %q", describe(run), describe(m.run()))
	}
}

// The mirror on NATS can outlive all nodes, and is newer than any backup.
func TestExistingMirrorTakesPrecedence(t *testing.T) {
	dir := unpack(t, sample(t))
	for _, m := range []*mirror{newMirror(t, contract.Op{Kind: contract.OpReceived, MessageID: "newer"}), newMirror(t)} {
		before := m.table.Position()
		must(t, open(t, dir).Apply(t.Context(), m, term, m.run()))
		if m.table.Position() != before || !open(t, dir).Unused() {
			t.Errorf("the mirror has %q", describe(m.run()))
		}
	}
}

func TestBackupReplacesOnlyAMirrorWithoutWork(t *testing.T) {
	for name, test := range map[string]struct {
		work     []contract.Op
		began    time.Duration // after the backup
		restores bool
	}{
		"idle":     {began: time.Minute, restores: true, work: []contract.Op{ports.NewMemo(ports.MemoryPrefix+"w/in", "{}")}},
		"older":    {began: -time.Minute},
		"token":    {began: time.Minute, work: []contract.Op{ports.NewMemo(ports.MemoryPrefix+"/oauth2/a", "newer")}},
		"finished": {began: time.Minute, work: []contract.Op{{Kind: contract.OpReceived, MessageID: "m"}, {Kind: contract.OpDone, MessageID: "m"}}},
	} {
		r, m := open(t, unpack(t, sample(t))), newMirror(t, test.work...)
		must(t, m.write(ports.NewMemo(ports.MemoryPrefix+backup.HealthMemory, "{}")))
		run := m.run()
		for i := range run.InFlight {
			run.InFlight[i].Received = r.Created().Add(test.began)
		}
		must(t, r.Apply(t.Context(), m, term, run))
		if r.Complete() != test.restores || r.Unused() == test.restores {
			t.Errorf("%s: the mirror has %q", name, describe(m.run()))
		}
	}
}

func TestBadFileChangesNothing(t *testing.T) {
	var outside bytes.Buffer
	w := backup.NewWriter(&outside, "shop", "a", 0)
	must(t, errors.Join(w.AddFile("../outside", nil, time.Now()), w.Close()))
	file, dir, bad := sample(t), t.TempDir(), [][]byte{outside.Bytes()}
	for size := range file {
		bad = append(bad, file[:size])
	}
	for _, at := range []int{0, len(file) / 2, len(file) - 8} {
		bad = append(bad, slices.Concat(file[:at], []byte{^file[at], ^file[at+1], ^file[at+2]}, file[at+3:]))
	}
	for i, content := range bad {
		_, err := backup.Unpack(bytes.NewReader(content), dir, 0, unchanged)
		if written, _ := os.ReadDir(dir); err == nil || len(written) > 0 {
			t.Fatalf("file %d: %v, and the folder has %v", i, err, written)
		}
	}
}

func TestHalfUnpackedFolderIsRefused(t *testing.T) {
	dir := unpack(t, sample(t))
	must(t, os.Remove(filepath.Join(dir, "restore", "state.json")))
	if _, err := backup.OpenRestore(dir, nil); err == nil {
		t.Error("a node would start")
	}
}

func TestBackupHasTheFormatOfItsCluster(t *testing.T) {
	for supported, want := range map[component.Format]component.Format{0: component.FormatNewest, component.FormatOrigins: component.FormatOrigins} {
		var file bytes.Buffer
		w := backup.NewWriter(&file, "shop", "a", 0)
		w.LimitFormat(supported)
		must(t, w.Close())
		if m, err := backup.Verify(&file); err != nil || m.Format != uint32(want) {
			t.Errorf("a cluster with format %d: got %d, %v; want %d", supported, m.Format, err, want)
		}
	}
}

func TestRestoreBeginsAGeneration(t *testing.T) {
	var file bytes.Buffer
	if err := backup.NewWriter(&file, "shop", "a", 7).Close(); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if _, err := backup.Unpack(bytes.NewReader(file.Bytes()), dir, time.Hour, unchanged); err != nil {
		t.Fatal(err)
	}
	if r := open(t, dir); !r.Supersedes() || r.Position().Term.Number != 8 {
		t.Errorf("it continues above %v; in a new generation: %v", r.Position().Term, r.Supersedes())
	}
}
