package files_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestKeepBoth(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		const options = "name: '${! @fs_name }', if-exists: keep-both"
		for term := range uint64(2) { // two messages with the same content, and their repeats
			producer := openProducer(t, s, options)
			must(t, producer.Produce(t.Context(), part("one", "a.csv", "same", term+1)))
			must(t, producer.Produce(t.Context(), part("two", "a.csv", "same", term+1)))
			expectFiles(t, s, "out", map[string]string{"a.csv": "same", "a-3fc4ccfe745870e2.csv": "same"})
		}
		s.delete("out/a.csv")
		must(t, openProducer(t, s, options).Produce(t.Context(), part("two", "a.csv", "same", 3)))
		expectFiles(t, s, "out", map[string]string{"a-3fc4ccfe745870e2.csv": "same"})
	})
}

func TestNameIsTaken(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		s.put("out/a", "old")
		produce := func(options string) error {
			return openProducer(t, s, "name: a, "+options).Produce(t.Context(), part("id", "a", "new", 1))
		}
		if err := produce("if-exists: fail"); !component.IsContent(err) {
			t.Errorf("fail: %v", err)
		}
		if err := produce("if-exists: wait"); err == nil || component.IsContent(err) {
			t.Errorf("wait: %v", err)
		}
		expectFiles(t, s, "out", map[string]string{"a": "old"})
		must(t, produce("if-exists: replace, marker: .ok"))
		expectFiles(t, s, "out", map[string]string{"a": "new", "a.ok": ""})
	})
}

// produceAll produces one message after the other, as a workflow with pool: 1 does, and waits for all.
func produceAll(ctx context.Context, t *testing.T, producer *files.Producer, term uint64, last chan struct{}, contents ...string) {
	t.Helper()
	var working sync.WaitGroup
	for _, content := range contents {
		next := make(chan struct{})
		taken := sync.OnceFunc(func() { close(next) })
		working.Go(func() {
			defer taken()
			parts := part(content, "file", content, term)
			parts[0].Evaluated["collect.header"] = component.Evaluation{Values: []any{"head"}}
			if err := producer.Produce(component.WithGathering(ctx, workflow{taken, last}), parts); err != nil {
				t.Error(err)
			}
		})
		<-next
	}
	if last != nil {
		close(last)
	}
	working.Wait()
}

func TestCollect(t *testing.T) {
	for options, want := range map[string][]string{
		"count: 2":               {"head\n1\n22\n", "head\n333\n4\n", "head\n5\n"},
		"size: 6":                {"head\n1\n22\n", "head\n333\n4\n", "head\n5\n"},
		"size: 3":                {"head\n1\n", "head\n22\n", "head\n333\n", "head\n4\n", "head\n5\n"},
		"every: 1h":              {"head\n1\n22\n333\n4\n5\n"},
		"count: 9, separator: ;": {"head;1;22;333;4\n;5;"},
	} {
		t.Run(options, func(t *testing.T) {
			onEach(t, func(t *testing.T, s *server) {
				began := time.Now()
				produceAll(t.Context(), t, openProducer(t, s, "name: file, collect: {"+options+"}"), 1, nil, "1", "22", "333", "4\n", "5")
				if got := contentsOf(s, "out"); !slices.Equal(got, want) {
					t.Errorf("got %q", got)
				}
				if waited := time.Since(began); waited != time.Minute && waited != time.Hour {
					t.Errorf("the last record has waited for %s", waited)
				}
			}, "sftp", "s3")
		})
	}
}

func TestCollectAfterATakeover(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		old := openProducer(t, s, "collect: {count: 3}")
		produceAll(t.Context(), t, old, 1, nil, "1", "2", "3")
		s.delete("out/1") // the recipient is fast
		began := time.Now()
		produceAll(t.Context(), t, openProducer(t, s, "collect: {count: 2}"), 2, make(chan struct{}), "2", "3", "4", "5", "6")
		if time.Since(began) > 0 {
			t.Error("the last file has waited, although no message could follow")
		}
		// The old master was frozen, and goes on.
		if err := old.Produce(t.Context(), part("4", "", "4", 1)); s.features.Fence != errors.Is(err, component.ErrFenced) || !s.features.Fence && err != nil {
			t.Errorf("the old master: %v", err)
		}
		expectFiles(t, s, "out", map[string]string{"4": "head\n4\n5\n", "6": "head\n6\n"})
	}, "sftp", "ftp", "s3")
}

func TestCollectWaitsForItsName(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		s.put("out/file", "head\n1\n")
		time.AfterFunc(time.Minute, func() { s.delete("out/file") })
		produceAll(t.Context(), t, openProducer(t, s, "name: file, if-exists: wait, collect: {count: 1}"), 1, nil, "1")
		time.Sleep(2 * time.Minute)
		expectFiles(t, s, "out", map[string]string{"file": "head\n1\n"})
	}, "sftp", "s3")
}

func TestLedgerIsBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes many files")
	}
	onEach(t, func(t *testing.T, s *server) {
		// A message is remembered as a whole, however many files it fills.
		var parts []*component.Message
		for i := range 520 {
			parts = append(parts, part(fmt.Sprint("part-", i), "", "x", 1)...)
		}
		must(t, openProducer(t, s, "collect: {count: 1}").Produce(t.Context(), parts))
		producer := openProducer(t, s, "collect: {count: 1}")
		if must(t, producer.Produce(t.Context(), parts)); len(s.visible("out")) != len(parts) {
			t.Errorf("%d files", len(s.visible("out")))
		}
		for i := range 510 {
			must(t, producer.Produce(t.Context(), part(fmt.Sprint(i), "", "x", 1)))
		}
		notes := 0
		for name := range s.files {
			if strings.Contains(name, "/.") {
				notes++
			}
		}
		if notes != 500 {
			t.Errorf("%d hidden files", notes)
		}
	}, "sftp")
}

func TestFailIfOther(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		const options = "name: '${! @fs_name }', if-exists: fail-if-other"
		for term := range uint64(2) { // two messages with the same content, and their repeats
			producer := openProducer(t, s, options)
			must(t, producer.Produce(t.Context(), part("one", "a.csv", "same", term+1)))
			if err := producer.Produce(t.Context(), part("two", "a.csv", "same", term+1)); !component.IsContent(err) {
				t.Errorf("another message with the name: %v", err)
			}
			expectFiles(t, s, "out", map[string]string{"a.csv": "same"})
		}
		s.delete("out/a.csv")
		must(t, openProducer(t, s, options).Produce(t.Context(), part("two", "a.csv", "new", 3)))
		expectFiles(t, s, "out", map[string]string{"a.csv": "new"})
	})
}

type clusterNode struct {
	component.Host
	cluster string
}

func (n clusterNode) Cluster() string { return n.cluster }

func TestTwoClustersCollect(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		master := func(cluster string, term uint64) func(id string) error {
			producer := openProducer(t, s, "collect: {count: 1}")
			ctx := component.WithHost(t.Context(), clusterNode{component.HostFrom(t.Context()), cluster})
			return func(id string) error { return producer.Produce(ctx, part(id, "", id, term)) }
		}
		north, south := master("north", 7), master("south", 2)
		must(t, errors.Join(north("n1"), south("s1"), north("n2"), south("s2")))
		expectFiles(t, s, "out", map[string]string{"n1": "n1\n", "n2": "n2\n", "s1": "s1\n", "s2": "s2\n"})
		const many = 510 // more than the ledger keeps
		for i := range many {
			must(t, north(fmt.Sprint(i)))
		}
		must(t, errors.Join(south("s3"), north("n3")))
		s.delete("out/s3")
		next := master("south", 3)
		must(t, errors.Join(next("s2"), next("s3"), next("s4"), north("n4")))
		must(t, master("north with another key", 8)("n4"))
		if err := south("s4"); s.features.Fence != errors.Is(err, component.ErrFenced) {
			t.Errorf("the old master: %v", err)
		}
		if got := len(s.visible("out")); got != many+7 {
			t.Errorf("%d files, want %d", got, many+7)
		}
	}, "sftp", "s3")
}
