package worker

import (
	"slices"
	"sync"
	"time"
)

// staged is a message in a stage.
type staged interface{ *task | *runRecord }

// stage performs a commit off the workers, for all tasks or records that are ready for it. It has a goroutine only while there are any.
type stage[T staged] struct {
	perform func(group []T)
	// gather, if not nil, is called before each group is chosen, and may wait for more tasks.
	gather func()
	// choose, if not nil, moves the tasks of the next group to the front, and returns their number, which is at least 1.
	choose  func(tasks []T) int
	running sync.WaitGroup
	// changed wakes gather. It is nil without that.
	changed signal

	mu sync.Mutex // guards the fields below
	// tasks begins with the group that is being performed.
	tasks []T
	// wanted is the number of tasks at which add raises changed, or 0.
	wanted int
}

func (s *stage[T]) add(tasks ...T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.tasks) == 0 && len(tasks) > 0 {
		s.running.Go(s.run)
	}
	s.tasks = append(s.tasks, tasks...)
	if s.wanted > 0 && len(s.tasks) >= s.wanted {
		s.wanted = 0
		s.changed.raise()
	}
}

func (s *stage[T]) run() {
	for remaining := true; remaining; {
		if s.gather != nil {
			s.gather()
		}
		group := s.next()
		s.perform(group)
		remaining = s.remove(len(group))
	}
}

func (s *stage[T]) next() []T {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.tasks)
	if s.choose != nil {
		n = s.choose(s.tasks)
	}
	return s.tasks[:min(n, maxGroup)]
}

// remove takes out the first n tasks, and reports whether any remain.
func (s *stage[T]) remove(n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tasks = slices.Delete(s.tasks, 0, n)
	return len(s.tasks) > 0
}

func (s *stage[T]) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.tasks)
}

// expect reports whether the stage has this many tasks. If not, add raises changed when it has.
func (s *stage[T]) expect(count int) (reached bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.tasks) >= count {
		return true
	}
	s.wanted = count
	return false
}

// maxGathering is how long receptions wait for the messages ahead of them, whose receiver may be down.
const maxGathering = 50 * time.Millisecond

// gatherReceptions waits while more messages are on their way to the producer than wait for their reception. Those would only queue behind
// the others, and the size of their commit decides that of their group. A commit costs the nodes as much as dozens of small messages.
func gatherReceptions[T staged](l *Loop, receptions *stage[T]) {
	source := &l.Workflow.Policy.Source
	isUrgent := source.Waits() || source.Transient || source.EarlyAck
	if isUrgent || l.term.Unmirrored {
		return
	}
	var overdue <-chan time.Time
	for {
		inWindow, _ := l.queue.inWindow()
		ahead := inWindow - receptions.len() - l.ends.len() - l.runs.ends.len()
		if ahead <= smallBacklog || !l.pace().Groups || receptions.expect(min(ahead, maxGroup)) {
			return
		}
		if overdue == nil {
			overdue = time.After(maxGathering)
		}
		select {
		case <-receptions.changed:
		case <-overdue:
			return
		case <-l.receiving.Done():
			return
		}
	}
}
