package queues

import (
	"maps"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues/groups"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// This file keeps the cluster.AdoptedNote of the members that only a returning master had, or that an adopted message has written.

func (q *queue) noteID(key groups.Key) string {
	return cluster.NoteMemo(memberID(q.name, key), cluster.AdoptedNote)
}

// inheritAdoption appends the change that gives a new member the note of the message that writes it, if that has one.
func (s *Set) inheritAdoption(ops []cluster.Op, q *queue, m *groups.Member) []cluster.Op {
	if s.options.Adoptions == nil || q.Member(m.Key) != nil {
		return ops
	}
	note := s.options.Adoptions.AdoptedNote(m.Source)
	if note == "" {
		return ops
	}
	q.adopted[m.Key] = note
	return append(ops, ports.NewMemo(q.noteID(m.Key), note))
}

// adoptedMember returns the id of the member whose cluster.AdoptedNote has this id, or "".
func adoptedMember(id string) string {
	if memo := record.ParseMemo(id); memo.Key == cluster.AdoptedNote && cluster.IsMember(memo.MessageID) {
		return memo.MessageID
	}
	return ""
}

// forgetAdoption appends the change that removes the note of a member, if that was adopted.
func (q *queue) forgetAdoption(ops []cluster.Op, key groups.Key) []cluster.Op {
	if _, was := q.adopted[key]; !was {
		return ops
	}
	delete(q.adopted, key)
	return append(ops, ports.Change(cluster.OpReleased, q.noteID(key)))
}

// loadAdopted keeps the notes of adopted members, and removes those that have outlasted their members.
func (s *Set) loadAdopted(q *queue, notes map[groups.Key]string) {
	maps.Copy(q.adopted, notes)
	var ops []cluster.Op
	for key := range notes {
		if q.Member(key) == nil {
			ops = q.forgetAdoption(ops, key)
		}
	}
	if len(ops) > 0 {
		s.journal.submit(&change{ops: ops, repeats: true})
	}
}
