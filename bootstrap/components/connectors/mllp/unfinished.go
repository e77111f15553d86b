package mllp

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
)

const (
	// unfinishedFrames is for how many frames of max-size there is room.
	unfinishedFrames = 4
	// staleAfter is the age from which an unfinished frame must make room for another.
	staleAfter = 5 * time.Second
)

// unfinished bounds the memory of the large frames that are still arriving. They stay out of the node's memory budget, where a frame that
// never ends would keep all workflows waiting. It is safe for concurrent use.
type unfinished struct {
	mu sync.Mutex
	// shares are in the order of their age. Both are guarded by mu.
	shares []*share
	free   int64
}

// share is the memory of the current frame of a connection.
type share struct {
	conn  io.Closer
	since time.Time
	bytes int64
	// complete is set while the frame waits for the memory budget.
	complete bool
}

func newUnfinished(maxSize int) *unfinished {
	return &unfinished{free: unfinishedFrames * int64(maxSize)}
}

// grow waits until the frame of a connection may take more memory. It closes the connection with the oldest stale frame to make room.
func (u *unfinished) grow(ctx context.Context, conn io.Closer, bytes int) error {
	for !u.tryGrow(conn, int64(bytes), time.Now()) {
		if !wait.Sleep(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

func (u *unfinished) tryGrow(conn io.Closer, bytes int64, now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if bytes > u.free {
		i := slices.IndexFunc(u.shares, func(s *share) bool { return s.conn != conn && !s.complete && now.Sub(s.since) >= staleAfter })
		if i >= 0 {
			_ = u.shares[i].conn.Close() // its session releases the share
		}
		return false
	}
	own := u.findLocked(conn)
	if own == nil {
		own = &share{conn: conn, since: now}
		u.shares = append(u.shares, own)
	}
	own.bytes += bytes
	u.free -= bytes
	return true
}

func (u *unfinished) findLocked(conn io.Closer) *share {
	if i := slices.IndexFunc(u.shares, func(s *share) bool { return s.conn == conn }); i >= 0 {
		return u.shares[i]
	}
	return nil
}

// complete keeps the frame of a connection from counting as stale.
func (u *unfinished) complete(conn io.Closer) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if own := u.findLocked(conn); own != nil {
		own.complete = true
	}
}

// release ends the share of a connection, if it has one.
func (u *unfinished) release(conn io.Closer) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if own := u.findLocked(conn); own != nil {
		u.free += own.bytes
		u.shares = slices.DeleteFunc(u.shares, func(s *share) bool { return s == own })
	}
}
