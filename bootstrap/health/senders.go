package health

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// maxSenders is how many senders are remembered for one consumer.
	maxSenders = 200
	// senderDays is for how many days a sender is remembered after its last accepted request.
	senderDays = 100
)

// KnownSenders has, for the path of each consumer, the digests of the senders that it has accepted, each with the last day of that since 1970.
type KnownSenders map[string]map[uint32]int64

// add keeps the most recent senders. The digest breaks ties, so that all nodes keep the same ones.
func (k *KnownSenders) add(consumer string, sender uint32, day int64) {
	if *k == nil {
		*k = KnownSenders{}
	}
	days := (*k)[consumer]
	if days == nil {
		days = map[uint32]int64{}
		(*k)[consumer] = days
	}
	days[sender] = max(days[sender], day)
	if len(days) > maxSenders {
		delete(days, slices.MinFunc(slices.Collect(maps.Keys(days)), func(a, b uint32) int {
			return cmp.Or(cmp.Compare(days[a], days[b]), cmp.Compare(a, b))
		}))
	}
}

func (k *KnownSenders) merge(other KnownSenders) {
	for consumer, days := range other {
		for sender, day := range days {
			k.add(consumer, sender, day)
		}
	}
}

// recent forgets the senders that have long been absent, and returns a copy of the others.
func (k *KnownSenders) recent(now time.Time) KnownSenders {
	copied := KnownSenders{}
	for consumer, days := range *k {
		maps.DeleteFunc(days, func(_ uint32, day int64) bool { return day < dayOf(now)-senderDays })
		if len(days) > 0 {
			copied[consumer] = maps.Clone(days)
		}
	}
	return copied
}

// Senders records whose logins and signatures the consumers of a node accept and refuse. The monitor shares the known senders with the
// other nodes and stores them, because credentials often change with a restart. The zero value is empty. It is safe for concurrent use.
type Senders struct {
	mu    sync.Mutex // guards the following
	known KnownSenders
	// refused counts the requests of each workflow.
	refused map[string]uint64
}

func dayOf(t time.Time) int64 { return t.Unix() / (24 * 60 * 60) }

// Accept records that a consumer has accepted a sender.
func (s *Senders) Accept(consumer string, sender uint32, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known.add(consumer, sender, dayOf(now))
}

// Refuse counts a refused request, and reports whether the consumer has accepted its sender before.
func (s *Senders) Refuse(workflow, consumer string, sender uint32) (known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refused == nil {
		s.refused = map[string]uint64{}
	}
	s.refused[workflow]++
	_, known = s.known[consumer][sender]
	return known
}

// Refused returns how many requests of a workflow this node has refused.
func (s *Senders) Refused(workflow string) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused[workflow]
}

// Merge adds the result of Known on another node.
func (s *Senders) Merge(other KnownSenders) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known.merge(other)
}

// Known forgets the senders that have long been absent, and returns a copy of the others.
func (s *Senders) Known(now time.Time) KnownSenders {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known.recent(now)
}
