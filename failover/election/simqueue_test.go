package election_test

import (
	"time"
)

// scheduled is what happens at a time; of two at one time that with the lower serial number comes first.
type scheduled struct {
	at     time.Duration
	serial int
	do     func()
}

func (s scheduled) before(other scheduled) bool {
	return s.at < other.at || s.at == other.at && s.serial < other.serial
}

// eventQueue is a heap: none comes before the one at half its index. That of container/heap takes twice as long.
type eventQueue []scheduled

func (q *eventQueue) push(s scheduled) {
	*q = append(*q, s)
	heap := *q
	i := len(heap) - 1
	for up := (i - 1) / 2; i > 0 && s.before(heap[up]); up = (i - 1) / 2 {
		heap[i], i = heap[up], up
	}
	heap[i] = s
}

func (q *eventQueue) pop() scheduled {
	heap := *q
	first, last := heap[0], heap[len(heap)-1]
	heap = heap[:len(heap)-1]
	*q = heap
	i := 0
	for down := 1; down < len(heap); down = 2*i + 1 {
		if down+1 < len(heap) && heap[down+1].before(heap[down]) {
			down++
		}
		if last.before(heap[down]) {
			break
		}
		heap[i], i = heap[down], down
	}
	if len(heap) > 0 {
		heap[i] = last
	}
	return first
}

func (c *testCluster) after(d time.Duration, do func()) {
	c.serial++
	c.queue.push(scheduled{at: c.now + d, serial: c.serial, do: do})
}

// run lets time pass.
func (c *testCluster) run(d time.Duration) {
	until := c.now + d
	for len(c.queue) > 0 && c.queue[0].at <= until {
		next := c.queue.pop()
		c.now = next.at
		next.do()
	}
	c.now = until
}
