package elector

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
)

// memory is a bucket in memory, with the faults that servers and networks have.
type memory struct {
	mu       sync.Mutex // guards the fields below
	keys     map[string]Entry
	revision uint64
	// away: no server answers.
	away  bool
	links []*link
	// restarted is closed by the next restart.
	restarted chan struct{}
	// first is a node that knows the first forms of the keys only; empty if there is none.
	first string
	// hosts are those of the nodes.
	hosts contracttest.Hosts
}

func newMemory() *memory { return &memory{keys: map[string]Entry{}, restarted: make(chan struct{})} }

// link is one node's connection to the bucket.
type link struct {
	memory *memory
	node   Node

	// Guarded by memory.mu. cut: nothing arrives. dropsAnswers: what is written arrives, and no answer comes back. delay is that of a question, and of
	// its answer.
	cut, dropsAnswers bool
	delay             time.Duration
	// refused are the methods for which the node lacks the right.
	refused  []string
	watchers map[chan Entry]string
}

// engine is one whose servers are this memory.
func (m *memory) engine() Engine {
	return Engine{Name: "memory", Servers: "the memory", Configure: func(contract.PropertyValues) (Connect, error) { return m.connect, nil }, Dial: m.hosts.Dial}
}

func (m *memory) connect(node Node) (Bucket, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := &link{memory: m, node: node, delay: time.Millisecond, watchers: map[chan Entry]string{}}
	m.links = append(m.links, l)
	return l, nil
}

// link is the last connection of a node.
func (m *memory) link(n *contracttest.Candidate) *link {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range slices.Backward(m.links) {
		if strings.HasSuffix(l.node.Client, " "+n.ID) {
			return l
		}
	}
	return nil
}

// restart ends all connections. The bucket is then as it was in the state kept, if there is one.
func (m *memory) restart(kept map[string]Entry) {
	m.mu.Lock()
	m.away = false
	close(m.restarted)
	m.restarted = make(chan struct{})
	if kept != nil {
		m.keys, m.revision = maps.Clone(kept), 0
		for _, e := range kept {
			m.revision = max(m.revision, e.Revision)
		}
	}
	links := m.links
	for _, l := range links {
		for w := range l.watchers {
			close(w)
			delete(l.watchers, w)
		}
	}
	m.mu.Unlock()
	for _, l := range links {
		l.node.Lost()
	}
}

func (m *memory) state() map[string]Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.keys)
}

// set changes a link.
func (l *link) set(change func(*link)) {
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	change(l)
}

// ask runs a question with the link's faults.
func (l *link) ask(ctx context.Context, question func(*memory) error) error {
	l.memory.mu.Lock()
	delay := l.delay
	l.memory.mu.Unlock()
	wait.Sleep(ctx, delay)
	l.memory.mu.Lock()
	restarted := l.memory.restarted
	if l.cut || l.memory.away {
		l.memory.mu.Unlock()
		return waitInVain(ctx, restarted)
	}
	// A question that was given up on the way arrives all the same.
	err := question(l.memory)
	deaf := l.dropsAnswers
	l.memory.mu.Unlock()
	if wait.Sleep(ctx, delay); deaf {
		return waitInVain(ctx, restarted)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

var (
	errLost    = errors.New("the connection was lost")
	errRefused = errors.New("the right to do that is missing")
)

// waitInVain waits for an answer until the end of the question, or of the connection.
func waitInVain(ctx context.Context, restarted <-chan struct{}) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-restarted:
		return errLost
	}
}

// form is a value as the link's node reads and writes it.
func (l *link) form(key string, value []byte) []byte {
	if l.memory.first != "" && strings.HasSuffix(l.node.Client, " "+l.memory.first) {
		return asFirst(key, value)
	}
	return value
}

func (l *link) Read(ctx context.Context, key string) (value []byte, revision uint64, err error) {
	err = l.ask(ctx, func(m *memory) error {
		if e := m.keys[key]; !e.Deleted {
			value, revision = l.form(key, e.Value), e.Revision
		}
		return nil
	})
	return value, revision, err
}

func (l *link) Replace(ctx context.Context, key string, value []byte, revision uint64) (next uint64, err error) {
	err = l.ask(ctx, func(m *memory) error {
		if slices.Contains(l.refused, "Replace") {
			return errRefused
		}
		if e := m.keys[key]; e.Revision != revision && (revision != 0 || !e.Deleted) {
			return ErrConflict
		}
		next = m.writeLocked(Entry{Key: key, Value: l.form(key, value)})
		return nil
	})
	return next, err
}

func (l *link) Put(ctx context.Context, key string, value []byte) error {
	return l.ask(ctx, func(m *memory) error {
		if slices.Contains(l.refused, "Put") {
			return errRefused
		}
		m.writeLocked(Entry{Key: key, Value: l.form(key, value)})
		return nil
	})
}

func (l *link) Remove(ctx context.Context, key string) error {
	return l.ask(ctx, func(m *memory) error {
		m.writeLocked(Entry{Key: key, Deleted: true})
		return nil
	})
}

func (m *memory) writeLocked(e Entry) uint64 {
	m.revision++
	e.Revision = m.revision
	m.keys[e.Key] = e
	for _, l := range m.links {
		for w, prefix := range l.watchers {
			if strings.HasPrefix(e.Key, prefix) && !l.cut {
				w <- e
			}
		}
	}
	return e.Revision
}

func (l *link) Watch(ctx context.Context, prefix string, quiet time.Duration, seen func(Entry)) error {
	changes := make(chan Entry, 10_000)
	var first []Entry
	asking, cancel := context.WithTimeout(ctx, quiet)
	defer cancel()
	if err := l.ask(asking, func(m *memory) error {
		if slices.Contains(l.refused, "Watch") {
			return errRefused
		}
		for key, e := range m.keys {
			if strings.HasPrefix(key, prefix) {
				e.Initial = true
				first = append(first, e)
			}
		}
		l.watchers[changes] = prefix
		return nil
	}); err != nil {
		return err
	}
	defer l.set(func(l *link) { delete(l.watchers, changes) })
	tell := func(e Entry) {
		e.Value = l.form(e.Key, e.Value)
		seen(e)
	}
	for _, e := range first {
		tell(e)
	}
	for {
		select {
		case e, open := <-changes:
			if !open {
				return errLost
			}
			tell(e)
		case <-time.After(quiet):
			return ErrQuiet
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (l *link) About() About { return About{Where: "memory"} }
func (l *link) Close()       {}
