package ports

import (
	"context"
	"strings"
	"sync"
)

// Memory stores a short text for each component, keyed by its path, and passes it to the next master through the mirror. It is safe for
// concurrent use.
type Memory struct {
	format func() FormatVersion
	write  func(ctx context.Context, id, text string) error

	mu    sync.Mutex
	texts map[string]string // by the id of the mark; guarded by mu
}

// NewMemory returns the Memory of a term that began with these entries in the mirror. write commits a mark.
func NewMemory(entries []Entry, format func() FormatVersion, write func(ctx context.Context, id, text string) error) *Memory {
	m := &Memory{format: format, write: write, texts: map[string]string{}}
	for _, e := range entries {
		if strings.HasPrefix(e.MessageID, MemoryPrefix) {
			m.texts[e.MessageID] = string(e.Payload)
		}
	}
	return m
}

// Format returns the newest format version that every node supports. Version 0.1.0 mistakes a stored text for a message of an unknown
// workflow.
func (m *Memory) Format() FormatVersion { return m.format() }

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
