package ports

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A memo is an entry of the mirror that is not a message, but information for the next master. Memos are replicated and stored like messages.

// The ids of memos.
const (
	// StopPrefix is followed by the id of a workflow that an operator has stopped.
	StopPrefix = "understudy/stopped/"
	// memoPrefix begins the ids of all other memos: no path of a workflow has two slashes in a row.
	memoPrefix = "understudy//"
	// TrialPrefix is followed by the id of a message that may crash nodes, while a component works on it.
	TrialPrefix = memoPrefix + "trial/"
	// CorrectionPrefix is followed by the id of a failed message that an operator has edited.
	CorrectionPrefix = memoPrefix + "corrected/"
	// SplitPrefix is followed by the id of a split-off part that has ended before its parent.
	SplitPrefix = memoPrefix + "split/"
	// NotePrefix is followed by the quoted id of a message and the key of one of its Notes.
	NotePrefix = cluster.NotePrefix
	// MemoryPrefix is followed by the path of a component, see Memory.
	MemoryPrefix = memoPrefix + "memory/"
	// GroupPrefix is followed by the name of a queue and the key of a closed group. cluster.MemberPrefix and the MemoPrefix
	// of other packages begin with memoPrefix too.
	GroupPrefix = memoPrefix + "group/"
	// RestoredMemo describes the backup that the mirror was restored from.
	RestoredMemo = memoPrefix + "restored"
	// SurvivedMemo lists, one a line, the terms of masters that stopped cleanly with messages in flight. These terms do not count against
	// the messages.
	SurvivedMemo = memoPrefix + "survived"
)

// IsMemo reports whether an entry of the mirror is a memo: no message, but information for the next master.
func IsMemo(messageID string) bool {
	return strings.HasPrefix(messageID, StopPrefix) || strings.HasPrefix(messageID, memoPrefix)
}

// NewMemo returns the change that creates a memo. It leaves an existing one as it is.
func NewMemo(id, text string) cluster.Op {
	return cluster.Op{Kind: cluster.OpReceived, MessageID: id, Payload: []byte(text)}
}

// WriteMemo creates a memo in the mirror, or replaces its text.
func WriteMemo(ctx context.Context, mirror Mirror, id, text string) error {
	if err := Commit(ctx, mirror, Stepped(id, "written", []byte(text))).Err; !errors.Is(err, ErrRefused) {
		return err
	}
	return Commit(ctx, mirror, NewMemo(id, text)).Err
}

// StopMemo reports whether an entry of the mirror records that an operator has stopped a workflow, and returns the id of that workflow.
func StopMemo(messageID string) (workflow string, ok bool) {
	return strings.CutPrefix(messageID, StopPrefix)
}

// Notes are short texts that a producer keeps about a message until the message is finished, across takeovers. They are safe for concurrent
// use with different keys.
type Notes interface {
	// Get returns "" if there is no such note.
	Get(key string) string
	// Set returns when every in-sync standby has the note. An empty text removes it.
	Set(key, text string) error
}

// Memory stores a short text for each component, keyed by its path, and passes it to the next master through the mirror. It is safe for
// concurrent use.
type Memory struct {
	write func(ctx context.Context, id, text string) error

	mu    sync.Mutex
	texts map[string]string // by the id of the memo; guarded by mu
}

// NewMemory returns the Memory of a term that began with these entries in the mirror. write commits a memo.
func NewMemory(entries []Entry, write func(ctx context.Context, id, text string) error) *Memory {
	m := &Memory{write: write, texts: map[string]string{}}
	for _, e := range entries {
		if strings.HasPrefix(e.MessageID, MemoryPrefix) {
			m.texts[e.MessageID] = string(e.Payload)
		}
	}
	return m
}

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
