package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/durable"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// An erasure by key is applied in two steps. Each node finds the messages that have the key, with their parts and copies, and issues
// erasures of those ids that no erasure has yet. It then rewrites the segments. So a node whose records of a message lack the key loses
// them too, also if only a node that was down knew the key.

const (
	// erasureLife is how long an erasure keeps its hashes at least, for nodes that return with a longer MaxAge.
	erasureLife = 365 * 24 * time.Hour
	// maxErasureIDs keeps an erasure smaller than a transfer.
	maxErasureIDs = 10_000
)

// digest stands for an id or a key in an erasure, which must not keep what it erases.
type digest [16]byte

func digestOf(text string) digest {
	sum := sha256.Sum256([]byte(text))
	return digest(sum[:len(digest{})])
}

// EraseKey removes the records of the messages with a business key, and returns the number of these messages. After an error the erasure
// stays in force, and Maintain continues with it.
func (s *Store) EraseKey(name, value, operator string) (int, error) {
	key := digestOf(name + "=" + value)
	return s.erase(&historyv1.Erasure{Operator: operator, Key: key[:], Terms: []Term{TextTerm(value)}})
}

// EraseMessage is EraseKey for one message.
func (s *Store) EraseMessage(id, operator string) (int, error) {
	return s.erase(erasureOf([]string{id}, operator, 0))
}

func erasureOf(ids []string, operator string, until int64) *historyv1.Erasure {
	e := &historyv1.Erasure{Operator: operator, UnixNano: until}
	for _, id := range ids {
		d := digestOf(id)
		e.Ids, e.Terms = append(e.Ids, d[:]), append(e.Terms, TextTerm(id))
	}
	return e
}

func (s *Store) erase(e *historyv1.Erasure) (int, error) {
	s.maintaining.Lock()
	defer s.maintaining.Unlock()
	s.mu.Lock()
	e.UnixNano = time.Now().UnixNano()
	for _, segment := range s.segments { // the clock of another node may be ahead
		e.UnixNano = max(e.UnixNano, segment.lastWritten)
	}
	s.issueLocked(e)
	s.mu.Unlock()
	return s.applyErasures()
}

func (s *Store) issueLocked(e *historyv1.Erasure) {
	e.Stream, e.Sequence = s.stream, s.erased[s.stream].sequence+1
	s.addErasureLocked(e)
}

func (s *Store) addErasureLocked(e *historyv1.Erasure) {
	s.erasures = append(s.erasures, e)
	s.erased.advance(e.Stream, position{sequence: e.Sequence})
	s.version++
	if s.options.OnErasure != nil {
		s.options.OnErasure()
	}
}

// pendingLocked returns the erasures that have not been applied. They are the last ones.
func (s *Store) pendingLocked() []*historyv1.Erasure {
	first := len(s.erasures)
	for first > 0 && !s.erasures[first-1].Applied {
		first--
	}
	return s.erasures[first:]
}

func withApplied(e *historyv1.Erasure, applied bool) *historyv1.Erasure {
	c := withoutContent(e)
	c.Key, c.Ids, c.Terms, c.Applied = e.Key, e.Ids, e.Terms, applied
	return c
}

func withoutContent(e *historyv1.Erasure) *historyv1.Erasure {
	return &historyv1.Erasure{Stream: e.Stream, Sequence: e.Sequence, UnixNano: e.UnixNano, Operator: e.Operator, Applied: e.Applied}
}

// targets is what a list of erasures removes. The maps have the time up to which records are removed.
type targets struct {
	keys, ids map[digest]int64
	// terms ascend.
	terms []Term
}

func targetsOf(erasures []*historyv1.Erasure) targets {
	t := targets{keys: map[digest]int64{}, ids: map[digest]int64{}}
	add := func(to map[digest]int64, hash []byte, until int64) {
		if len(hash) == len(digest{}) {
			to[digest(hash)] = max(to[digest(hash)], until)
		}
	}
	for _, e := range erasures {
		add(t.keys, e.Key, e.UnixNano)
		for _, id := range e.Ids {
			add(t.ids, id, e.UnixNano)
		}
		for _, term := range e.Terms {
			t.terms = append(t.terms, term, RelatedTerm(term), PayloadTerm(term))
		}
	}
	slices.Sort(t.terms)
	return t
}

// until returns the time up to which the records of a record's message are removed; 0 if the record itself is not removed.
func (t *targets) until(r *historyv1.Record) (until int64) {
	for _, id := range append([]string{r.MessageId, r.ParentId, r.OriginalId}, timeline.Sources(r.Events)...) {
		if id != "" {
			until = max(until, t.ids[digestOf(id)])
		}
	}
	for _, key := range r.Keys {
		for _, value := range key.Values {
			until = max(until, t.keys[digestOf(key.Name+"="+value)])
		}
	}
	if r.UnixNano > until {
		return 0
	}
	return until
}

// applyErasures applies the pending erasures, and returns how many messages lost records. The caller holds maintaining.
func (s *Store) applyErasures() (int, error) {
	for {
		s.mu.Lock()
		pending := slices.Clone(s.pendingLocked())
		if len(pending) == 0 {
			s.mu.Unlock()
			return 0, nil
		}
		all := slices.Clone(s.erasures)
		s.closeSegmentLocked() // blocks that arrive from now on have had these erasures applied
		s.mu.Unlock()
		t := targetsOf(pending)
		issued, err := s.expand(&t, targetsOf(all).ids, pending[len(pending)-1].Operator)
		if err == nil && issued {
			continue
		}
		if err = errors.Join(err, s.saveState()); err != nil { // after the rewrite nobody could find the ids again
			return 0, fmt.Errorf("erase records: %w", err)
		}
		messages, err := s.rewriteAll(&t)
		if err != nil {
			return messages, fmt.Errorf("erase records: %w", err)
		}
		s.mu.Lock()
		for i := len(all) - len(pending); i < len(all); i++ {
			s.erasures[i] = withApplied(s.erasures[i], true)
		}
		s.version++
		s.mu.Unlock()
		return messages, s.saveState()
	}
}

// expand issues erasures for the messages that t finds and that are not covered by their ids yet.
func (s *Store) expand(t *targets, covered map[digest]int64, operator string) (issued bool, err error) {
	v := s.View()
	v.cutoff = 0 // expired records are still on the disk
	byTime := map[int64]map[string]bool{}
	v.Find(t.terms, nil, func(r *historyv1.Record) {
		if until := t.until(r); until != 0 && until > covered[digestOf(r.MessageId)] {
			if byTime[until] == nil {
				byTime[until] = map[string]bool{}
			}
			byTime[until][r.MessageId] = true
		}
	})
	v.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	for until, ids := range byTime {
		for chunk := range slices.Chunk(slices.Collect(maps.Keys(ids)), maxErasureIDs) {
			s.issueLocked(erasureOf(chunk, operator, until))
		}
	}
	return len(byTime) > 0, v.Err()
}

func (s *Store) rewriteAll(t *targets) (int, error) {
	messages := map[string]bool{}
	closed, _ := s.closedSegments()
	for _, segment := range closed {
		if offsets, err := segment.offsets(t.terms); err == nil && len(offsets) == 0 {
			continue
		}
		if err := s.rewrite(segment, t, messages); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return len(messages), err
		}
	}
	return len(messages), nil
}

// rewrite replaces a segment by one without the targets, and adds their ids to messages. Empty blocks stay, for their sequence numbers.
func (s *Store) rewrite(old *Segment, t *targets, messages map[string]bool) error {
	file, err := readLog(old.path)
	if err != nil {
		return err
	}
	segment, content := emptySegment(old.path), make([]byte, 0, len(file))
	for l := range frames(file) {
		if intersects(l.block.Terms, t.terms) {
			records, _ := unpack(l.block, nil) // what cannot be read is removed too
			records = slices.DeleteFunc(records, func(r *historyv1.Record) bool {
				erased := t.until(r) != 0
				if erased {
					messages[r.MessageId] = true
				}
				return erased
			})
			if err := pack(l.block, records); err != nil {
				return err
			}
			if l.frame, err = encodeFrame(l.block); err != nil {
				return err
			}
		}
		l.offset, content = int64(len(content)), append(content, l.frame...)
		segment.add(l)
	}
	s.replacing.Lock()
	defer s.replacing.Unlock()
	return s.overwrite(old, segment, content)
}

// overwrite gives a closed segment new content, which segment describes. The caller holds maintaining and replacing.
func (s *Store) overwrite(old, segment *Segment, content []byte) error {
	if err := removeFile(old.path + indexSuffix); err != nil {
		return err
	}
	if err := durable.WriteFile(old.path+logSuffix, content); err != nil {
		s.mu.Lock()
		s.damaged[old.path] = true // it has no index any more
		s.mu.Unlock()
		return err
	}
	if indexed, err := writeIndex(segment); err == nil { // otherwise Maintain writes it; meanwhile it takes memory
		segment = indexed
	}
	s.replace(old, segment)
	return nil
}
