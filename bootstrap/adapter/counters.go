package adapter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/counters"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/cluster/generation"
	"github.com/understudy-ha/understudy/internal/cluster/reunion"
)

// This file connects the counters of next_number with the start of a term, and with operators.

// doubtPath is where ports.Memory has counters.Start.Doubt, so that its id is reunion.Doubt.
const doubtPath = "counters/doubt"

// Counter describes a counter of the cluster.
type Counter struct {
	counters.Status
	// Workflows are those that use it.
	Workflows []string
}

// inheritCounters reads the counters with which the term has begun. It records a loss even if no workflow has a counter, because the
// lost messages may have included a deployment.
func (r *run) inheritCounters(ctx context.Context, entries []ports.Entry) error {
	if r.memory == nil {
		return nil
	}
	start := counters.Start{Incomplete: r.Incomplete, MissingTerm: r.MissingTerm, Setback: r.setback(), Unproven: r.Unproven, SkippedTerm: r.SkippedTerm}
	start.Doubt = r.memory.Recall(doubtPath)
	var adopted []ports.Entry
	r.Counters.Use(func(b *counters.Book) {
		for i := range entries {
			switch e := &entries[i]; {
			case e.MessageID == reunion.Memo:
				start.Completed = reunion.In(&e.Entry)
			case r.isForeignDoubt(e):
				start.Doubt = ""
			case !strings.HasPrefix(e.MessageID, counters.MemoPrefix):
			case e.Arrival.Term.String() == r.Gate.Term(): // a second master has returned during the takeover
				adopted = append(adopted, *e)
			default:
				b.Inherit(e.MessageID, e.Payload)
			}
		}
	})
	r.mergeCounters(adopted)
	var doubt string
	r.Counters.Use(func(b *counters.Book) { doubt = b.Begin(start) })
	return r.recordDoubt(ctx, doubt)
}

// isForeignDoubt reports whether an entry is the doubt of a second master, which the mirror has adopted with that master's messages. Such a doubt
// is about the table that was discarded.
func (r *run) isForeignDoubt(e *ports.Entry) bool {
	if e.MessageID != reunion.Doubt || r.Unproven == "" || e.Position.Term.IsZero() {
		return false
	}
	writer := counters.Writer(string(e.Payload))
	return writer != "" && writer != e.Position.Term.String()
}

// setback returns counters.Start.Setback. A node without an election has no generations.
func (r *run) setback() string {
	text, _, _ := strings.Cut(r.Gate.Term(), ":")
	term, _ := strconv.ParseUint(text, 10, 64) // a node without an election has no number
	if g := generation.Of(term); g != 0 {
		return fmt.Sprint("generation ", uint64(g))
	}
	if r.RepeatsUntil.IsZero() {
		return ""
	}
	return fmt.Sprint("until ", r.RepeatsUntil.UnixMilli())
}

func (r *run) recordDoubt(ctx context.Context, doubt string) error {
	if doubt == "" || !r.DurableMirror {
		return nil
	}
	return r.memory.Remember(ctx, doubtPath, doubt)
}

// adoptCounters takes the entries of returning nodes. The counters continue if the mirror has become complete with them.
func (r *run) adoptCounters(ctx context.Context, entries []ports.Entry) error {
	r.mergeCounters(entries)
	i := slices.IndexFunc(entries, func(e ports.Entry) bool { return e.MessageID == reunion.Memo })
	if i < 0 || r.memory == nil {
		return nil
	}
	return r.recordDoubt(ctx, r.Counters.Settle(reunion.In(&entries[i].Entry)))
}

// mergeCounters raises the counters to those of a returning node, and logs the numbers that were given twice.
func (r *run) mergeCounters(entries []ports.Entry) {
	overlaps := map[string]counters.Overlap{}
	r.Counters.Use(func(b *counters.Book) {
		for i := range entries {
			both, found := b.Adopt(entries[i].MessageID, entries[i].Payload)
			if !found {
				continue
			}
			if earlier, exists := overlaps[both.Name]; exists {
				both.First, both.Last = min(both.First, earlier.First), max(both.Last, earlier.Last)
			}
			overlaps[both.Name] = both
		}
	})
	for _, name := range slices.Sorted(maps.Keys(overlaps)) {
		o := overlaps[name]
		r.Log.Error("two masters have given the same numbers; check what the receivers have", "counter", name, "first", o.First, "last", o.Last)
	}
}

// checkCounters returns an error if a workflow has counters, and another master could repeat their numbers.
func (r *run) checkCounters(workflow string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	if err := r.checkCounterStore(); err != nil {
		return fmt.Errorf("workflow %s: next_number: %w", workflow, err)
	}
	return nil
}

func (r *run) checkCounterStore() error {
	if r.Unmirrored || !r.DurableMirror {
		return errors.New("counters need a mirror on disk or on NATS; set cachesync.store=disk")
	}
	return nil
}

// Counters returns those that a workflow uses or the mirror has, by name.
func (a *Adapter) Counters() (all []Counter, _ error) {
	r := a.current.Load()
	if r == nil {
		return nil, ErrNotRunning
	}
	users := map[string][]string{}
	var names []string
	for _, u := range a.units() {
		w := u.shown.Load()
		for _, name := range w.Counters {
			names, users[name] = append(names, name), append(users[name], w.Config.ID)
		}
	}
	r.Counters.Use(func(b *counters.Book) {
		names = append(names, b.Names()...)
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			all = append(all, Counter{Status: b.Status(name), Workflows: users[name]})
		}
	})
	return all, nil
}

// RaiseCounter sets the next number of a counter, which no workflow has to use yet. It returns when the standbys have the change.
func (a *Adapter) RaiseCounter(ctx context.Context, name string, next uint64) error {
	r := a.current.Load()
	if r == nil {
		return ErrNotRunning
	}
	if err := r.checkCounterStore(); err != nil {
		return err
	}
	return r.Counters.Raise(ctx, name, next)
}

// SuspendCounters makes all counters wait, because an operator has accepted that the mirror lacks the messages of a backup.
func (a *Adapter) SuspendCounters(ctx context.Context) error {
	r := a.current.Load()
	if r == nil {
		return ErrNotRunning
	}
	if r.memory == nil {
		return nil
	}
	var doubt string
	r.Counters.Use(func(b *counters.Book) { doubt = b.Suspend("the cluster continues without the mirror of a backup") })
	return r.recordDoubt(ctx, doubt)
}

// CounterReasons reports each workflow that has a counter which waits. a may be nil or not running.
func (a *Adapter) CounterReasons() (reasons []health.Reason) {
	if a == nil {
		return nil
	}
	all, _ := a.Counters() // there are none unless it runs
	waiting := map[string][]Counter{}
	for _, c := range all {
		for _, workflow := range c.Workflows {
			if c.Waits != "" {
				waiting[workflow] = append(waiting[workflow], c)
			}
		}
	}
	for _, workflow := range slices.Sorted(maps.Keys(waiting)) {
		reasons = append(reasons, waitReason(workflow, waiting[workflow]))
	}
	return reasons
}

func waitReason(workflow string, waiting []Counter) health.Reason {
	var names, commands []string
	for _, c := range waiting {
		names, commands = append(names, "the counter "+c.Name), append(commands, "`bootstrap counter raise "+c.Name+" --next N`")
	}
	remedy := "Find"
	if waiting[0].MaySettle {
		remedy = "Start the nodes that are down: the wait ends when they have returned with their mirrors. If that is impossible, find"
	}
	return health.Reason{
		Code: health.CounterWaits, Level: health.Failing, Workflow: workflow,
		Text: fmt.Sprintf("workflow %s waits until you raise %s, because %s", workflow, strings.Join(names, " and "), waiting[0].Waits),
		Remedy: remedy + " the highest number that a receiver has, and run " + strings.Join(commands, " and ") + " with a higher one. " +
			"For a counter that has never been used, N is 1.",
	}
}
