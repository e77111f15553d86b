package fs_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestStrandedFiles(t *testing.T) {
	for _, shared := range []bool{true, false} {
		dir := t.TempDir()
		put := func(name string, age time.Duration) {
			path := filepath.Join(dir, name)
			must(t, os.WriteFile(path, nil, 0o600))
			must(t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
		}
		pattern, _ := files.ParsePattern("*.xml")
		inbox := fs.NewConsumer(fs.ConsumerConfig{
			Directory: dir, Shared: shared,
			ConsumerConfig: files.ConsumerConfig{Quiet: time.Hour, Filter: files.Filter{Include: []files.Pattern{pattern}}, Logger: slog.New(slog.DiscardHandler)},
		}).Inbox()
		expect := func(when string, want ...string) {
			t.Helper()
			if got := inbox.Stranded(); !slices.Equal(got, want) {
				t.Errorf("shared=%v, %s: got %q, want %q", shared, when, got, want)
			}
		}
		put("a.xml", 0)
		for _, name := range []string{".hidden.xml", "other.txt", "claimed.xml.wip"} {
			put(name, 2*time.Hour)
		}
		expect("the first listing")
		expect("a file is being written")
		put("a.xml", 2*time.Hour)
		put("b.xml", 2*time.Hour)
		expect("b.xml is new", "a.xml")
		expect("nothing has changed", "a.xml", "b.xml")
		must(t, os.Remove(filepath.Join(dir, "claimed.xml.wip")))
		if shared {
			expect("another node has finished a file")
		} else {
			expect("a file was removed", "a.xml", "b.xml")
		}
	}
}

func TestStandbyDoesNotReportAFolderInWhichTheMasterClaims(t *testing.T) {
	for _, claims := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir, env := t.TempDir(), component.Env{Path: "a/c/w/in", Process: &component.Scope{}}
			for _, name := range []string{"a", "b"} {
				must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
				must(t, os.Chtimes(filepath.Join(dir, name), time.Time{}, time.Now()))
			}
			inbox := fs.NewConsumer(fs.ConsumerConfig{
				Directory: dir, Shared: true, ConsumerConfig: files.ConsumerConfig{Problems: problem.For(env), Logger: slog.New(slog.DiscardHandler)},
			}).Inbox()
			for round := range 10 {
				time.Sleep(2 * time.Second)
				if inbox.Report(true, len(inbox.Stranded()) > 0); claims && round == 0 {
					must(t, os.Rename(filepath.Join(dir, "a"), filepath.Join(dir, "a.wip")))
				}
			}
			if got := problem.Board(env.Process).Reasons(); (len(got) == 0) != claims {
				t.Errorf("claims=%v: health has %v", claims, got)
			}
			if got := inbox.Stranded(); (len(got) == 0) != claims {
				t.Errorf("claims=%v: the status has %v", claims, got)
			}
		})
	}
}
