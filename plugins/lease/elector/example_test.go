package elector_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
	"github.com/understudy-ha/understudy/plugins/lease/elector"
)

// This is a whole election on a store of your own: a Bucket, the engine that connects to it, and the test that each election has to pass.
// The main function of the plugin is elector.Serve(engine(store), "1.0").

// store stands for your servers: keys with revisions, and a write that compares first. It is in memory here.
type store struct {
	mu      sync.Mutex // guards the fields below
	rows    map[string]elector.Entry
	last    uint64
	changed chan struct{} // closed by the next write
}

func newStore() *store { return &store{rows: map[string]elector.Entry{}, changed: make(chan struct{})} }

// write replaces a row if allowed says so of the one that is there. A deleted row stays, so that its revisions go on.
func (s *store) write(row elector.Entry, allowed func(old elector.Entry) bool) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !allowed(s.rows[row.Key]) {
		return 0, elector.ErrConflict
	}
	s.last++
	row.Revision = s.last
	s.rows[row.Key] = row
	close(s.changed)
	s.changed = make(chan struct{})
	return row.Revision, nil
}

// news are the rows that have changed since they were reported, and a channel that is closed by the next change.
func (s *store) news(prefix string, told map[string]uint64) (rows []elector.Entry, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, row := range s.rows {
		if strings.HasPrefix(key, prefix) && row.Revision > told[key] {
			rows, told[key] = append(rows, row), row.Revision
		}
	}
	return rows, s.changed
}

// bucket is one node's connection to the store.
type bucket struct{ *store }

func (b bucket) Read(_ context.Context, key string) (value []byte, revision uint64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if row := b.rows[key]; !row.Deleted {
		return row.Value, row.Revision, nil
	}
	return nil, 0, nil
}

func (b bucket) Replace(_ context.Context, key string, value []byte, revision uint64) (uint64, error) {
	return b.write(elector.Entry{Key: key, Value: value}, func(old elector.Entry) bool {
		return old.Revision == revision || old.Deleted && revision == 0
	})
}

func (b bucket) Put(_ context.Context, key string, value []byte) error {
	_, err := b.write(elector.Entry{Key: key, Value: value}, func(elector.Entry) bool { return true })
	return err
}

func (b bucket) Remove(_ context.Context, key string) error {
	_, err := b.write(elector.Entry{Key: key, Deleted: true}, func(elector.Entry) bool { return true })
	return err
}

func (b bucket) Watch(ctx context.Context, prefix string, quiet time.Duration, seen func(elector.Entry)) error {
	told := map[string]uint64{}
	for initial := true; ; initial = false {
		rows, changed := b.news(prefix, told)
		for _, row := range rows {
			row.Initial = initial
			seen(row)
		}
		select {
		case <-changed:
		case <-time.After(quiet):
			return elector.ErrQuiet
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (b bucket) About() elector.About { return elector.About{Where: "a store in memory"} }
func (b bucket) Close()               {}

// engine is what makes a plugin of the bucket. The node checks the properties before it starts.
func engine(s *store) elector.Engine {
	return elector.Engine{
		Name: "mystore", Servers: "the servers of mystore",
		Properties: []contract.Property{{Key: "mystore.table", Type: "name", Default: "understudy", Help: "The table with the role."}},
		Configure: func(contract.PropertyValues) (elector.Connect, error) {
			return func(elector.Node) (elector.Bucket, error) { return bucket{s}, nil }, nil
		},
	}
}

// TestElectionOfYourOwn is in simulated time. With real servers the second argument is nil.
func TestElectionOfYourOwn(t *testing.T) {
	contracttest.RunElection(t, synctest.Test, func(t *testing.T) contracttest.Cluster {
		var hosts contracttest.Hosts
		e := engine(newStore())
		e.Dial = hosts.Dial
		began := time.Now()
		clock := func() time.Duration { return time.Hour + time.Since(began) }
		return contracttest.Cluster{
			Start: func(id string, properties ...string) *contracttest.Candidate {
				c := contracttest.StartCandidate(t, elector.Plugin(e, "1.0", slog.New(slog.DiscardHandler), clock), clock, id, properties...)
				c.BeWatched(&hosts)
				return c
			},
			Silence: 5 * time.Second, Crash: 200 * time.Millisecond,
		}
	})
}
