package replicated

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
)

type memo struct {
	text             string
	failures, writes int
}

func (m *memo) LoadState(context.Context) (string, error) { return m.text, nil }

func (m *memo) SaveState(_ context.Context, text string) error {
	if m.writes++; m.writes <= m.failures {
		return errors.New("no standby")
	}
	m.text = text
	return nil
}

func TestBothCopiesGetTheMergedState(t *testing.T) {
	for _, c := range []struct {
		file, mirrored            string
		failures, writes, reports int
	}{{"2\n", "1", 0, 1, 0}, {"1\n", "2", 0, 0, 0}, {"", "2", 0, 0, 0}, {"2\n", "", 3, 4, 1}} {
		synctest.Test(t, func(t *testing.T) {
			state, reports, m := "", 0, &memo{text: c.mirrored, failures: c.failures}
			v := Value{File: filepath.Join(t.TempDir(), "value"), Memo: m, Line: true, Encode: func() string { return state }}
			v.Merge = func(text string, _ Source) error {
				state = max(state, text)
				return nil
			}
			if err := errors.Join(os.WriteFile(v.File, []byte(c.file), 0o600), v.Load(t.Context())); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			v.Report = func(error) { reports++ }
			v.Follow(ctx, time.Second)
			if file, _ := os.ReadFile(v.File); string(file) != "2\n" || m.text != "2" || m.writes != c.writes || reports != c.reports {
				t.Errorf("%+v: file %q, memo %+v, %d reports", c, file, m, reports)
			}
		})
	}
}

// A standby can receive the last write of the master, and be promoted, while it writes its file.
func TestFollowReplacesOnlyAMemoThatItHasMerged(t *testing.T) {
	for _, c := range []struct{ own, read, last, want string }{{"", "", "2", "2"}, {"", "1", "2", "2"}, {"2", "1", "3", "3"}, {"3", "1", "2", "3"}} {
		synctest.Test(t, func(t *testing.T) {
			state, m := c.own, &memo{text: c.read}
			takeOver := sync.OnceFunc(func() { m.text = c.last })
			v := Value{Memo: m, Report: func(err error) { t.Error(err) }}
			v.Encode = func() string {
				takeOver()
				return state
			}
			v.Merge = func(text string, _ Source) error {
				state = max(state, text)
				return nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			v.Follow(ctx, time.Second)
			if state != c.want || m.text != c.want {
				t.Errorf("%+v: state %q, memo %q", c, state, m.text)
			}
		})
	}
}

func TestAFailingFileDoesNotStopTheMemo(t *testing.T) {
	m := &memo{}
	v := Value{File: t.TempDir(), Memo: m, Encode: func() string { return "1" }}
	v.Stop()
	if err := v.Save(t.Context()); err == nil || m.text != "1" {
		t.Errorf("%v, and the memo has %q", err, m.text)
	}
}

func TestAFailedSaveIsRepeatedUntilStop(t *testing.T) {
	for _, c := range []struct {
		failures, writes, reports int
		mirrored                  string
	}{{0, 1, 0, "1"}, {1, 2, 0, "1"}, {4, 5, 1, "1"}, {100, 6, 1, ""}} {
		synctest.Test(t, func(t *testing.T) {
			reports, m := 0, &memo{failures: c.failures}
			v := Value{Memo: m, Encode: func() string { return "1" }, Report: func(error) { reports++ }}
			err := v.Save(t.Context())
			time.Sleep(4 * time.Second) // between the attempts after 3 s and 5 s
			v.Stop()
			time.Sleep(time.Minute)
			if (err != nil) != (c.failures > 0) || m.text != c.mirrored || m.writes != c.writes || reports != c.reports {
				t.Errorf("%+v: %v, memo %+v, %d reports", c, err, m, reports)
			}
		})
	}
}

// blockedMemo is a mirror that waits for a standby.
type blockedMemo struct{ memo }

func (*blockedMemo) SaveState(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestABlockedMemoDelaysNeitherTheFileNorTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state atomic.Pointer[string]
		v := Value{File: filepath.Join(t.TempDir(), "value"), Memo: &blockedMemo{}, Encode: func() string { return *state.Load() }}
		defer v.Stop()
		state.Store(new("1"))
		v.SaveSoon()
		time.Sleep(time.Second)
		state.Store(new("2"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := v.Save(ctx)
		if file, _ := os.ReadFile(v.File); string(file) != "2" || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the file has %q: %v", file, err)
		}
	})
}

func TestSlowAndFailingNodesDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := map[string]*atomic.Int32{"slow": {}, "failing": {}, "sound": {}}
		ctx, cancel := context.WithTimeout(t.Context(), 9500*time.Millisecond)
		defer cancel()
		Rounds[string]{
			Interval: time.Second, FailurePause: 5 * time.Second, Peers: func(context.Context) []string { return []string{"slow", "failing", "sound"} },
			Exchange: func(ctx context.Context, node string) error {
				if calls[node].Add(1); node == "failing" || node == "slow" && !wait.Sleep(ctx, time.Hour) {
					return errors.New("no answer")
				}
				return nil
			},
		}.Run(ctx)
		for node, want := range map[string]int32{"slow": 1, "failing": 2, "sound": 10} {
			if got := calls[node].Load(); got != want {
				t.Errorf("the %s node has had %d exchanges, want %d", node, got, want)
			}
		}
	})
}
