package cron

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/replicated"
)

// state is what the next master, or this node after a restart, needs to continue a schedule. The mirror keeps it; with missed: once the node's
// state file does, too.
type state struct {
	// done is the last tick that was done, or since when the schedule counts; zero if that is not saved yet.
	done time.Time
	// setBackFrom is the last tick before the clock was last set back; zero if it never was.
	setBackFrom time.Time
}

// supersedes reports whether s was saved after other. Neither the greatest tick nor, after it, done ever decreases.
func (s state) supersedes(other state) bool {
	if mine, theirs := later(s.done, s.setBackFrom), later(other.done, other.setBackFrom); !mine.Equal(theirs) {
		return mine.After(theirs)
	}
	if !s.setBackFrom.Equal(other.setBackFrom) {
		return s.setBackFrom.After(other.setBackFrom)
	}
	return s.done.After(other.done)
}

// setBackLine begins the second line of a state, which is there only while ticks repeat.
const setBackLine = "\nset back from "

// noteSince saves since when a schedule counts, if it is new or the clock was set back.
func (c *Consumer) noteSince(ctx context.Context, t *ticks) error {
	t.mu.Lock()
	s := t.state
	t.mu.Unlock()
	if !s.done.IsZero() {
		return nil
	}
	s.done = t.after
	return c.noteDone(ctx, t, s)
}

// noteDone saves the last tick that was done, unless it is from before a set-back.
func (c *Consumer) noteDone(ctx context.Context, t *ticks, s state) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !s.setBackFrom.Equal(t.state.setBackFrom) || !s.done.After(t.state.done) {
		return nil
	}
	t.state.done = s.done // also if it cannot be written: the next one is due all the same
	text := s.done.UTC().Format(time.RFC3339) + " " + c.config.Text
	if c.repeats(s.done, s.setBackFrom) {
		text += setBackLine + s.setBackFrom.UTC().Format(time.RFC3339)
	}
	t.text.Store(new(text + "\n"))
	if err := t.stored.Save(ctx); err != nil {
		return fmt.Errorf("%s: remember the last tick: %w", c.config.Path, err)
	}
	return nil
}

// recall returns the latest state of this schedule, zero if there is none. A later state in the mirror replaces the state file.
func (c *Consumer) recall(ctx context.Context, t *ticks) (latest state, _ error) {
	var schedule string
	t.text.Store(new(""))
	t.stored = replicated.Value{
		Set: c.config.Values, Memo: t.host, Encode: func() string { return *t.text.Load() },
		Merge: func(text string, from replicated.Source) error {
			if there, of := c.read(text, string(from)); there.supersedes(latest) {
				latest, schedule = there, of
				t.text.Store(&text)
			}
			return nil
		},
	}
	if c.config.Once {
		t.stored.File = c.config.StateFile
	}
	if err := t.stored.Load(ctx); err != nil {
		return state{}, fmt.Errorf("the last tick: %w", err)
	}
	if err := t.stored.SaveFile(); err != nil {
		c.config.Logger.Warn("this node does not remember the last tick: it may do it again if it is the first to start after a stop of all", "error", err)
		t.stored.SaveSoon()
	}
	if schedule != "" && schedule != c.config.Text {
		c.config.Logger.Info("the schedule has changed, and counts from now", "before", schedule, "now", c.config.Text)
		return state{}, nil
	}
	return latest, nil
}

func (c *Consumer) isAhead(filed, mirrored string) bool {
	own, _ := c.read(filed, string(replicated.FromFile))
	theirs, _ := c.read(mirrored, string(replicated.FromMirror))
	return own.supersedes(theirs)
}

// read parses a text of noteDone. It returns the zero state if the text is empty or damaged.
func (c *Consumer) read(text, from string) (s state, schedule string) {
	if text == "" {
		return state{}, ""
	}
	line, mark, setBack := strings.Cut(strings.TrimSuffix(text, "\n"), setBackLine)
	first, schedule, _ := strings.Cut(line, " ")
	var err error
	if s.done, err = time.Parse(time.RFC3339, first); err == nil && setBack {
		s.setBackFrom, err = time.Parse(time.RFC3339, mark)
	}
	if err != nil { // not worth a standstill
		c.config.Logger.Warn("the last tick that was done cannot be read, and is taken for unknown", "from", from, "error", err)
		return state{}, ""
	}
	return s, schedule
}
