package profiler

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// patienceWithAgent is how many messages in a row wait in vain before the agent is left alone for a while.
	patienceWithAgent = 3
	// leaveAlone is how long.
	leaveAlone = time.Second
)

// trouble is how an agent with LateSkip is doing. Every message that waits in vain costs its timeout, so after a few of
// them the messages do not wait at all for a second; then one asks again. It may be used from several goroutines.
type trouble struct {
	mu sync.Mutex // guards what follows
	// inARow counts the answers that did not come, skipped the messages that went on without one since the last answer.
	inARow  int
	skipped uint64
	until   time.Time
}

// pausing reports whether the agent is left alone now, and counts the message.
func (t *trouble) pausing() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.until.IsZero() {
		return false
	}
	if now := time.Now(); now.Before(t.until) {
		t.skipped++
		return true
	}
	// This message asks; those beside it do not wait for its luck.
	t.until = time.Now().Add(leaveAlone)
	return false
}

// another notes that an answer did not come, and returns what is worth a line in the log: the first time, and each time
// that a pause begins.
func (t *trouble) another(err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inARow++
	t.skipped++
	if t.inARow >= patienceWithAgent {
		t.until = time.Now().Add(leaveAlone)
	}
	if t.inARow == 1 {
		return fmt.Errorf("messages continue without it (late: skip): %w", err)
	}
	if t.inARow >= patienceWithAgent {
		return fmt.Errorf("it is left alone for %s; %d messages went on without it so far: %w", leaveAlone, t.skipped, err)
	}
	return nil
}

// over notes that an answer has come, and returns what is worth a line in the log: nil if there was no trouble.
func (t *trouble) over() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inARow == 0 {
		return nil
	}
	skipped := t.skipped
	t.inARow, t.skipped, t.until = 0, 0, time.Time{}
	return errors.New("it answers again; " + plural(skipped) + " went on without it")
}

func plural(n uint64) string {
	if n == 1 {
		return "1 message"
	}
	return fmt.Sprint(n, " messages")
}
