package history

import (
	"cmp"
	"context"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/history/journey"
	"github.com/understudy-ha/understudy/bootstrap/history/store"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// This file gives a message from a queue the business keys of the messages that have written its members. They are derived for each query
// and never stored, so they follow an erasure, and the user's limit to channels.

// inheritedKey is a key with InheritedFrom.
type inheritedKey struct {
	*historyv1.Key
	// uniform is set if all members of the message have the same single value. Only then does it apply to every piece of the message.
	uniform bool
}

// inheritance derives the inherited keys for one query.
type inheritance struct {
	*journeyRecords
	// from has the workflows whose keys the user may see.
	from *historyv1.WorkflowSet
	// derived and written are caches by the id of a message.
	derived map[string][]inheritedKey
	written map[string]*timeline.Written
}

func newInheritance(ctx context.Context, view *store.View, from *historyv1.WorkflowSet) *inheritance {
	return &inheritance{newJourneyRecords(ctx, view), from, map[string][]inheritedKey{}, map[string]*timeline.Written{}}
}

// loadWithOrigins reads messages, and all that they may inherit from. The other methods read nothing.
func (n *inheritance) loadWithOrigins(ids []string) {
	seen := map[string]bool{}
	for depth := 0; len(ids) > 0 && depth < journey.MaxStages; depth++ {
		for some := range slices.Chunk(ids, maxLimit) {
			n.load(some...)
		}
		var origins []string
		for _, id := range ids {
			if m := n.merged[id]; m != nil && !seen[id] {
				seen[id] = true
				origins = append(append(origins, m.ParentId, m.OriginalId), timeline.Sources(m.Events)...)
			}
		}
		ids = origins
	}
}

// of returns the keys that a loaded message inherits, and that the user may see.
func (n *inheritance) of(id string) []*historyv1.Key { return n.visible(n.derive(id)) }

func (n *inheritance) visible(all []inheritedKey) (keys []*historyv1.Key) {
	for _, key := range all {
		if timeline.InSet(n.from, key.InheritedFrom) {
			keys = append(keys, &historyv1.Key{Name: key.Name, Values: key.Values, InheritedFrom: key.InheritedFrom})
		}
	}
	return keys
}

// derive returns all keys that a message inherits. A key that it tracks itself replaces an inherited one with that name.
func (n *inheritance) derive(id string) []inheritedKey {
	keys, known := n.derived[id]
	m := n.merged[id]
	if known || m == nil {
		return keys
	}
	n.derived[id] = nil // damaged records could form a cycle
	switch {
	case m.ParentId != "":
		keys = slices.DeleteFunc(slices.Clone(n.derive(m.ParentId)), func(k inheritedKey) bool { return !k.uniform })
	case m.OriginalId != "":
		keys = slices.Clone(n.derive(m.OriginalId))
	default:
		keys = n.ofMembers(membersOf(m))
	}
	n.derived[id] = slices.DeleteFunc(keys, func(k inheritedKey) bool {
		return slices.ContainsFunc(m.Keys, func(own *historyv1.Key) bool { return own.Name == k.Name })
	})
	return n.derived[id]
}

// member is a member of a queue, and the message that has written it.
type member struct{ id, writer string }

// membersOf returns the members of a message from a queue.
func membersOf(m *journey.Message) (members []member) {
	for _, e := range m.Events {
		if e.Kind != string(ports.EventMember) {
			continue
		}
		if len(e.MemberIds) == 0 {
			members = append(members, member{queues.MemberID(m.MessageId), e.RelatedId})
		}
		for _, id := range e.MemberIds {
			members = append(members, member{id, e.RelatedId})
		}
	}
	return members
}

// ofMembers returns the keys of members together, in the order of their names.
func (n *inheritance) ofMembers(members []member) []inheritedKey {
	type origin struct{ name, workflow string }
	var keys []inheritedKey
	indexes, uniformIn, seen := map[origin]int{}, map[origin]int{}, map[[3]string]bool{}
	for _, m := range members {
		for _, key := range n.ofMember(m) {
			o := origin{key.Name, key.InheritedFrom}
			if _, known := indexes[o]; !known {
				indexes[o] = len(keys)
				keys = append(keys, inheritedKey{Key: &historyv1.Key{Name: o.name, InheritedFrom: o.workflow}})
			}
			if key.uniform {
				uniformIn[o]++
			}
			for _, value := range key.Values {
				if entry := [3]string{o.name, o.workflow, value}; !seen[entry] {
					seen[entry] = true
					keys[indexes[o]].Values = append(keys[indexes[o]].Values, value)
				}
			}
		}
	}
	for o, i := range indexes {
		keys[i].uniform = len(keys[i].Values) == 1 && uniformIn[o] == len(members)
	}
	slices.SortStableFunc(keys, func(a, b inheritedKey) int { return cmp.Compare(a.Name, b.Name) })
	return keys
}

func (n *inheritance) ofMember(m member) (keys []inheritedKey) {
	writer := n.merged[m.writer]
	if writer == nil {
		return nil
	}
	if n.written[m.writer] == nil {
		n.written[m.writer] = timeline.WrittenBy(n.records[m.writer], writer.Events)
	}
	written := n.written[m.writer]
	for _, key := range writer.Keys {
		if values := written.Own(m.id, key); len(values) > 0 {
			keys = append(keys, inheritedKey{&historyv1.Key{Name: key.Name, Values: values, InheritedFrom: writer.Workflow}, true})
		}
	}
	for _, key := range n.derive(m.writer) {
		if len(written.Any(key.Key, key.uniform)) > 0 {
			keys = append(keys, key)
		}
	}
	return keys
}

// inherit calls do with an inheritance that has loaded some messages. It asks no other node, and does nothing if h is nil or cannot be read.
func (h *History) inherit(ctx context.Context, ids []string, from *historyv1.WorkflowSet, do func(*inheritance)) {
	if h == nil || len(ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, traceTimeout)
	defer cancel()
	_, _ = h.read(ctx, false, func(view *store.View) { // the caller can do without the keys
		n := newInheritance(ctx, view, from)
		n.loadWithOrigins(ids)
		do(n)
	})
}

// AddInheritedKeys adds to summaries the keys that they inherit from a set of workflows. It lists the first values of each.
func (h *History) AddInheritedKeys(ctx context.Context, from *historyv1.WorkflowSet, messages ...*historyv1.Summary) {
	messages = slices.DeleteFunc(slices.Clone(messages), func(m *historyv1.Summary) bool { return !mayInherit(m) })
	ids := make([]string, len(messages))
	for i, m := range messages {
		ids[i] = m.MessageId
	}
	h.inherit(ctx, ids, from, func(n *inheritance) {
		for _, m := range messages {
			inherited := &historyv1.Summary{Keys: n.of(m.MessageId)}
			shortenKeys(inherited)
			m.Keys = append(m.Keys, inherited.Keys...)
		}
	})
}

// mayInherit is false for a message that has nothing to do with a queue, or that has its inherited keys already.
func mayInherit(m *historyv1.Summary) bool {
	hasThem := slices.ContainsFunc(m.Keys, func(k *historyv1.Key) bool { return k.InheritedFrom != "" })
	return !hasThem && (queues.NameOf(m.MessageId) != "" || m.ParentId != "" || m.OriginalId != "")
}

// AddKeys gives messages in flight and members their business keys, with those that they inherit from a set of workflows.
func (h *History) AddKeys(ctx context.Context, stages []*historyv1.Stage, from *historyv1.WorkflowSet) {
	ids := make([]string, len(stages))
	for i, s := range stages {
		ids[i] = idText(cmp.Or(s.WrittenBy, s.Id))
	}
	h.inherit(ctx, ids, from, func(n *inheritance) {
		for i, s := range stages {
			if s.WrittenBy != "" {
				s.Keys = n.visible(n.ofMembers([]member{{s.Id, ids[i]}}))
			} else if m := n.merged[ids[i]]; m != nil {
				s.Keys = slices.Concat(m.Keys, n.of(ids[i]))
			}
		}
	})
	for _, s := range stages {
		shortenKeys(&historyv1.Summary{Keys: s.Keys})
	}
}

// WithInheritedKey returns those of some messages that inherit a key which matches the text of a query. It asks no other node.
func (h *History) WithInheritedKey(ctx context.Context, ids []string, query *historyv1.SearchHistoryRequest) (found []string, err error) {
	const atOnce = 10 * maxLimit // bounds the memory
	pattern := timeline.PatternOf(query)
	_, err = h.read(ctx, false, func(view *store.View) {
		for some := range slices.Chunk(ids, atOnce) {
			n, texts := newInheritance(ctx, view, query.KeyWorkflows), idTexts(some)
			n.loadWithOrigins(texts)
			for i, id := range some {
				if pattern.FindsKey(n.of(texts[i])) {
					found = append(found, id)
				}
			}
		}
	})
	return found, cmp.Or(err, ctx.Err())
}
