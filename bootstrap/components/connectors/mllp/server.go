package mllp

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// maxSessions is how many connections a consumer keeps.
	maxSessions = 1000
	// warnEvery is how often the same warning about senders is logged.
	warnEvery = time.Minute
)

// server accepts the connections of one open consumer.
type server struct {
	*consumer
	host     component.Host
	listener net.Listener
	// offers has no buffer, so that a message which no worker has taken stays with its session.
	offers     chan *component.Delivery
	unfinished *unfinished
	cancel     context.CancelFunc
	running    sync.WaitGroup

	mu sync.Mutex
	// sessions are in the order of their arrival. warned has the time of each warning. Both are guarded by mu.
	sessions []*session
	warned   map[string]time.Time
}

func startServer(ctx context.Context, c *consumer, listener net.Listener) *server {
	s := &server{
		consumer: c, host: component.HostFrom(ctx), listener: listener, offers: make(chan *component.Delivery),
		unfinished: newUnfinished(c.maxSize), warned: map[string]time.Time{},
	}
	ctx, s.cancel = context.WithCancel(ctx)
	s.running.Go(func() { s.accept(ctx) })
	return s
}

func (s *server) stop() error {
	s.cancel()
	err := s.listener.Close()
	s.running.Wait()
	return err
}

func (s *server) accept(ctx context.Context) {
	for {
		conn, err := s.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // such as a lack of file descriptors
			s.warn("a connection could not be accepted", "error", err)
			wait.Sleep(ctx, 100*time.Millisecond)
			continue
		}
		next := newSession(s, conn)
		if !s.admit(next) {
			s.warn("a connection is refused, because too many are open", "from", next.remoteIP, "limit", maxSessions)
			_ = conn.Close()
			continue
		}
		s.running.Go(func() {
			defer s.remove(next)
			next.serve(ctx)
		})
	}
}

// admit adds a session. At the limit it replaces one that is not in use, so that such connections cannot lock senders out.
func (s *server) admit(next *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sessions) >= maxSessions {
		i := s.spareLocked()
		if i < 0 {
			return false
		}
		_ = s.sessions[i].socket.Close()
		s.sessions = slices.Delete(s.sessions, i, i+1)
	}
	s.sessions = append(s.sessions, next)
	return true
}

// spareLocked returns the index of the oldest session that has not sent a message. Without one, it is that which has been idle longest among
// those of the host with the most, since some senders never close a connection. It is -1 if all of those have a message.
func (s *server) spareLocked() int {
	counts, most := map[string]int{}, 0
	for i, old := range s.sessions {
		if old.activity.now().begun == 0 {
			return i
		}
		counts[old.remoteIP]++
		most = max(most, counts[old.remoteIP])
	}
	spare, now := -1, time.Now()
	var since time.Time
	for i, old := range s.sessions {
		p := old.activity.now()
		if counts[old.remoteIP] == most && p.working == nil && !p.isArriving(now) && (spare < 0 || p.heard.Before(since)) {
			spare, since = i, p.heard
		}
	}
	return spare
}

func (s *server) remove(ended *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions = slices.DeleteFunc(s.sessions, func(other *session) bool { return other == ended })
}

// predecessors returns the activity of the sessions that the same host has opened before one.
func (s *server) predecessors(of *session) (earlier []*activity) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range s.sessions[:max(slices.Index(s.sessions, of), 0)] {
		if other.remoteIP == of.remoteIP {
			earlier = append(earlier, other.activity)
		}
	}
	return earlier
}

// warn logs what a sender can cause as often as it likes.
func (s *server) warn(text string, attributes ...any) {
	s.mu.Lock()
	isDue := time.Since(s.warned[text]) >= warnEvery
	if isDue {
		s.warned[text] = time.Now()
	}
	s.mu.Unlock()
	if isDue {
		s.log.Warn(text, attributes...)
	}
}
