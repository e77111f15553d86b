package adapter

import (
	"context"
	"sync"
	"time"
)

// memoryPrefix begins the ids of the marks that hold what components remember; the component's path follows.
const memoryPrefix = markPrefix + "memory/"

// Memory is a short text for each component, under its path, that the next master gets through the mirror. It is safe for concurrent
// use.
type Memory struct {
	run   *run
	mu    sync.Mutex
	texts map[string]string // by id; guarded by mu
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

// offerMemory calls UseMemory.
func (r *run) offerMemory(factory Factory) {
	if user, is := factory.(MemoryUser); is && r.Unmirrored {
		user.UseMemory(nil)
	} else if is {
		user.UseMemory(&r.memory)
	}
}

// Forms returns the newest forms that every node understands. Version 0.1.0 takes a remembered text for a message of an unknown
// workflow.
func (m *Memory) Forms() Forms { return m.run.understood() }

// Vacancy is the time before a takeover in which no node is known to have worked.
type Vacancy struct {
	// Since is Run.VacantSince.
	Since time.Time
	// Mirrored says that the messages which the last master began are known by their ids.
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

// consumerContext adds to ctx what Consumer.Open can ask for: forms, history, vacancy and, with a mirror, the Memory.
func (r *run) consumerContext(ctx context.Context) context.Context {
	ctx = WithForms(ctx, r.understood)
	ctx = WithHistory(ctx, runHistory{idle: &r.idle, finished: r.Finished})
	ctx = WithVacancy(ctx, Vacancy{Since: r.VacantSince, Mirrored: !r.Unmirrored})
	if r.Unmirrored {
		return ctx
	}
	return context.WithValue(ctx, memoryKey{}, &r.memory)
}

// Recall returns what was remembered last; "" if nothing was.
func (m *Memory) Recall(path string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.texts[memoryPrefix+path]
}

// Remember returns when every standby in sync has the text. It fails if this node leads no longer.
func (m *Memory) Remember(ctx context.Context, path, text string) error {
	id := memoryPrefix + path
	err := m.run.write(ctx, m.run.adapter.log, id, "remembered", func(ctx context.Context) error {
		return WriteMark(ctx, m.run.Mirror, id, text)
	})
	if err == nil {
		m.note(id, text)
	}
	return err
}

func (m *Memory) note(id, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.texts == nil {
		m.texts = map[string]string{}
	}
	m.texts[id] = text
}
