package upgrade

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// mirror keeps the texts of memos by their names. It never confirms a commit, like that of a master which waits for its standbys.
type mirror struct {
	texts   map[string]string
	written []string
}

func (m *mirror) Commit(_ context.Context, ops []cluster.Op) ports.Committed {
	for i := range ops {
		name := strings.TrimPrefix(ops[i].MessageID, ports.MemoryPrefix)
		if _, exists := m.texts[name]; exists == (ops[i].Kind == cluster.OpStepped) {
			m.texts[name], m.written = string(ops[i].Payload), append(m.written, name)
		}
	}
	return func(ctx context.Context) []ports.CommitResult {
		<-ctx.Done()
		return []ports.CommitResult{{Err: ctx.Err()}}
	}
}

type gate struct {
	ports.Gate
	context func() context.Context
}

func (g gate) Context() context.Context { return g.context() }

func (m *mirror) lead(t *testing.T, r *Record, confirmed bool) (*ports.Run, error) {
	t.Helper()
	run := &ports.Run{Gate: gate{context: t.Context}, Mirror: m, Format: func() ports.FormatVersion { return component.FormatOrigins }}
	for name, text := range m.texts {
		var entry ports.Entry
		entry.MessageID, entry.Payload = ports.MemoryPrefix+name, []byte(text)
		run.InFlight = append(run.InFlight, entry)
	}
	return run, r.BeginTerm(run, confirmed, slog.New(slog.DiscardHandler))
}

// startIn returns the record of a node whose adapter file names no level.
func startIn(t *testing.T, dir string) *Record {
	t.Helper()
	facts, err := Inspect(&config.Config{DataDir: dir, AdapterFile: "adapter.yaml"}, &File{})
	outcome, refusal := Decide(facts)
	r := NewRecord(dir, outcome)
	if err := errors.Join(err, refusal, r.Save()); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestANewNodeLeads(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		memos   map[string]string
		refused bool
		want    Outcome
		written []string
	}{
		"a new cluster":    {map[string]string{}, false, Outcome{}, []string{stampName}},
		"a stamped mirror": {map[string]string{stampName: Level, "health": "{}"}, false, Outcome{}, nil},
		"a raised cluster": {map[string]string{stampName: Level, raisedName: raisedText}, false, Outcome{Raised: true}, nil},
		"no stamp":         {map[string]string{"health": "{}"}, true, Outcome{Raised: true}, []string{raisedName, stampName}},
		"the keys of 0.3.0": {
			map[string]string{stampName: "0.3", keyFormName: "kept"}, true, Outcome{Raised: true, FormerKeys: true}, []string{raisedName, keyFormName, stampName},
		},
	} {
		dir, m := t.TempDir(), &mirror{texts: maps.Clone(c.memos)}
		for range 2 { // a restart is no confirmation
			if _, err := m.lead(t, startIn(t, dir), false); errors.Is(err, ErrUnconfirmedMirror) != c.refused || c.refused && len(m.written) > 0 {
				t.Errorf("%s: %v, after writing %q", name, err, m.written)
			}
		}
		run, err := m.lead(t, startIn(t, dir), true)
		if got := startIn(t, dir).Outcome(); err != nil || got != c.want {
			t.Errorf("%s: after the confirmation and a restart: %+v, %v", name, got, err)
		}
		if !slices.Equal(m.written, c.written) || m.texts[stampName] != Level || m.texts[keyFormName] == "kept" {
			t.Errorf("%s: it has written %q, and the mirror has %q", name, m.written, m.texts)
		}
		if (run.Format() == component.FormatNewest) != c.want.Raised {
			t.Errorf("%s: new messages have the format %d", name, run.Format())
		}
	}
}

func TestAStandbyKeepsTheMemosAfterTheLossOfAllMirrors(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	standby := startIn(t, dir)
	if err := standby.Observe(Memos{}); err != nil || !standby.Outcome().Tentative {
		t.Fatalf("with an empty mirror: %+v, %v", standby.Outcome(), err)
	}
	want := Memos{Stamp: Level, Raised: raisedText, KeyForm: currentKeys}
	if err := standby.Observe(want); err != nil {
		t.Fatal(err)
	}
	m := &mirror{texts: map[string]string{}}
	_, err := m.lead(t, startIn(t, dir), false)
	if got := ReadMemos(func(name string) string { return m.texts[name] }); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
}
