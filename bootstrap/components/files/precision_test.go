package files_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/plugins/component"
)

// mount is a node's view of a share.
type mount struct {
	*client
	precision time.Duration
}

func (m mount) List(ctx context.Context, dir string, visit func(files.Entry) error) error {
	return m.client.List(ctx, dir, func(entry files.Entry) error {
		entry.ModTime = entry.ModTime.Truncate(m.precision)
		return visit(entry)
	})
}

func (m mount) Stat(ctx context.Context, name string) (files.Entry, error) {
	entry, err := m.client.Stat(ctx, name)
	entry.ModTime = entry.ModTime.Truncate(m.precision)
	return entry, err
}

// share is a folder of kept files, whose masters have their own mounts.
type share struct {
	*server
	t      *testing.T
	mirror bridgetest.StateHost
	master *files.Consumer
	second time.Time
	quiet  time.Duration
}

const fraction = 123456789 * time.Nanosecond

func onShare(t *testing.T, name string, test func(*testing.T, *share)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &share{server: newServer("sftp"), t: t, second: time.Now().Add(-time.Hour), quiet: 3 * time.Second}
			s.features.TimeStep = 20 * time.Millisecond
			test(t, s)
		})
	})
}

func (s *share) write(name, content string, at time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files["in/"+name] = stored{[]byte(content), s.second.Add(at)}
}

func (s *share) takeOver(precision time.Duration, options string) *files.Consumer {
	s.t.Helper()
	ctx := component.WithHost(s.t.Context(), &s.mirror)
	if s.master != nil {
		must(s.t, s.master.Close(ctx))
	}
	options = fmt.Sprintf("after: keep, poll: 5s, quiet: %s, %s", s.quiet, options)
	s.master = open[*files.Consumer](ctx, s.t, mount{&client{server: s.server}, precision}, component.KindConsumer, "", options)
	return s.master
}

func TestKeptFilesThroughMountsOfOtherPrecision(t *testing.T) {
	precisions := []time.Duration{time.Nanosecond, 100 * time.Nanosecond, time.Microsecond, time.Second}
	for _, first := range precisions {
		for _, next := range precisions {
			for _, options := range []string{"", "records: lines, last-line: deliver, if-grown: continue"} {
				onShare(t, fmt.Sprint(first, next, options), func(t *testing.T, s *share) {
					s.write("a", "done", fraction)
					s.write("b", "begun", fraction)
					must(t, expect(t, s.takeOver(first, options), "done").Settle(t.Context(), nil))
					begun := expect(t, s.master, "begun")
					again := expect(t, s.takeOver(next, options), "begun")
					if must(t, again.Settle(t.Context(), nil)); again.ID != begun.ID {
						t.Errorf("the id is %s, and was %s", again.ID, begun.ID)
					}
					consume(t, s.master)
					s.write("a", "DONE", time.Second+fraction)
					consume(t, s.takeOver(first, options), "DONE")
					consume(t, s.takeOver(next, options))
				})
			}
		}
	}
}

func TestKeptFileIsRewrittenWithinItsSecond(t *testing.T) {
	onShare(t, "under one master", func(t *testing.T, s *share) {
		s.write("a", "1", 0)
		consume(t, s.takeOver(time.Nanosecond, ""), "1")
		s.write("a", "2", fraction)
		consume(t, s.master, "2")
		s.write("a", "3", fraction.Truncate(time.Millisecond))
		consume(t, s.master, "3")
	})
	onShare(t, "during a takeover", func(t *testing.T, s *share) {
		s.write("a", "1", fraction)
		consume(t, s.takeOver(time.Nanosecond, ""), "1")
		s.write("a", "2", 2*fraction)
		consume(t, s.takeOver(time.Microsecond, ""), "2")
	})
}

// crash makes the mirror forget what the master saves after this call.
func (s *share) crash() {
	s.t.Helper()
	state, err := s.mirror.LoadState(s.t.Context())
	must(s.t, err)
	must(s.t, s.master.Close(s.t.Context()))
	must(s.t, s.mirror.SaveState(s.t.Context(), state))
}

func TestKeptFileIsFoundJustBeforeACrash(t *testing.T) {
	onShare(t, "an old file keeps its id", func(t *testing.T, s *share) {
		s.write("a", "1", fraction)
		begun := expect(t, s.takeOver(time.Nanosecond, ""), "1")
		s.crash()
		if again := expect(t, s.takeOver(time.Second, ""), "1"); again.ID != begun.ID {
			t.Errorf("the id is %s, and was %s", again.ID, begun.ID)
		}
	})
	onShare(t, "a file that may have been rewritten is marked", func(t *testing.T, s *share) {
		s.second = time.Now()
		s.write("a", "1", fraction)
		s.quiet = 0
		expect(t, s.takeOver(time.Nanosecond, ""), "1")
		s.crash()
		if again := expect(t, s.takeOver(time.Second, ""), "1"); !again.Redelivered {
			t.Error("the repeat has no mark")
		}
	})
}

func TestKeptFilesWithoutRecordedTimes(t *testing.T) {
	onShare(t, "upgrade", func(t *testing.T, s *share) {
		s.write("a", "1", fraction)
		consume(t, s.takeOver(time.Nanosecond, ""), "1")
		must(t, s.master.Close(t.Context()))
		var saved map[string]json.RawMessage
		state, err := s.mirror.LoadState(t.Context())
		must(t, err)
		must(t, json.Unmarshal([]byte(state), &saved))
		must(t, s.mirror.SaveState(t.Context(), `{"kept":`+string(saved["kept"])+`}`))
		consume(t, s.takeOver(time.Nanosecond, ""))
		consume(t, s.takeOver(time.Second, ""))
	})
}

func TestTimesOutlastAnUnmountedShare(t *testing.T) {
	onShare(t, "empty folder", func(t *testing.T, s *share) {
		s.write("a", "1", fraction)
		consume(t, s.takeOver(time.Nanosecond, ""), "1")
		s.delete("in/a")
		consume(t, s.takeOver(time.Second, ""))
		s.write("a", "1", fraction)
		consume(t, s.master)
	})
}
