package ports

import (
	"context"
	"strings"
	"sync"
	"time"
)

// Memory stores a short text for each component, keyed by its path, and passes it to the next master through the mirror. It is safe for
// concurrent use.
type Memory struct {
	forms func() Forms
	write func(ctx context.Context, id, text string) error

	mu    sync.Mutex
	texts map[string]string // by the id of the mark; guarded by mu
}

// NewMemory returns the Memory of a term that began with these entries in the mirror. write commits a mark.
func NewMemory(entries []Entry, forms func() Forms, write func(ctx context.Context, id, text string) error) *Memory {
	m := &Memory{forms: forms, write: write, texts: map[string]string{}}
	for _, e := range entries {
		if strings.HasPrefix(e.MessageID, MemoryPrefix) {
			m.texts[e.MessageID] = string(e.Payload)
		}
	}
	return m
}

// Forms returns the newest format version that every node supports. Version 0.1.0 mistakes a stored text for a message of an unknown
// workflow.
func (m *Memory) Forms() Forms { return m.forms() }

// Recall returns the latest text stored for path, or "" if there is none.
func (m *Memory) Recall(path string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.texts[MemoryPrefix+path]
}

// Remember stores a text, and returns when every in-sync standby has it. It fails if this node is no longer master.
func (m *Memory) Remember(ctx context.Context, path, text string) error {
	if err := m.write(ctx, MemoryPrefix+path, text); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.texts[MemoryPrefix+path] = text
	return nil
}

// WithMemory returns a context for Consumer.Open.
func WithMemory(ctx context.Context, m *Memory) context.Context {
	return context.WithValue(ctx, memoryKey{}, m)
}

type memoryKey struct{}

// MemoryIn returns the Memory in the context of a Consumer.Open; nil if there is no mirror.
func MemoryIn(ctx context.Context) *Memory {
	m, _ := ctx.Value(memoryKey{}).(*Memory)
	return m
}

// MemoryUser is a Factory whose components need the Memory outside of Consumer.Open. It is found by assertion.
type MemoryUser interface {
	// UseMemory is called at the start of each term, with nil if there is no mirror. It applies to the factories of later reloads, too.
	UseMemory(memory *Memory)
}

// Vacancy is the time before a takeover in which no node is known to have worked.
type Vacancy struct {
	// Since is Run.VacantSince.
	Since time.Time
	// Mirrored is set if the mirror has the ids of the messages that the previous master began.
	Mirrored bool
}

type vacancyKey struct{}

// WithVacancy returns a context for Consumer.Open.
func WithVacancy(ctx context.Context, v Vacancy) context.Context {
	return context.WithValue(ctx, vacancyKey{}, v)
}

// VacancyIn returns the Vacancy in the context of a Consumer.Open; the zero value if this node has not taken over.
func VacancyIn(ctx context.Context) Vacancy {
	v, _ := ctx.Value(vacancyKey{}).(Vacancy)
	return v
}
