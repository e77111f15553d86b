package route

import (
	"context"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The messages of a group share their commits to the mirror, but pass a fallback one by one. An outage of the first
// branch then leaves one message in doubt, as it does without groups.
//
// A crash leaves the whole group in doubt. So each message is pinned first: a note says that the first branch may have it. A later master
// gives a pinned message to no other branch until the first has refused it, or a deployment has replaced its receiver.

// pinsAtOnce is the number of messages that are pinned with one commit.
const pinsAtOnce = 64

func (a *attempt) pinKey() string { return a.choices.key + " pin" }

// wasPinned reports whether an earlier attempt has left a pin.
func (a *attempt) wasPinned() bool {
	return a.choices.notes != nil && a.choices.notes.Get(a.pinKey()) == a.pinText()
}

func (r *router) pinText() string { return "to " + r.step.Branches[0].Receiver }

// setPins commits the pins of attempts, or removes them if text is "". It keeps those of earlier attempts.
func setPins(group ports.Group, attempts []*attempt, text string) error {
	var notes []ports.Note
	for _, a := range attempts {
		if a.choices.notes != nil && !slices.ContainsFunc(a.progress, func(p *progress) bool { return p.pinned }) {
			notes = append(notes, ports.Note{Of: a.choices.notes, Key: a.pinKey(), Text: text})
		}
	}
	if len(notes) == 0 {
		return nil
	}
	return group.SetNotes(notes)
}

// producePinned produces some messages of a group, and returns at least one result.
//
//nolint:contextcheck // each message has its own
func (f *Fallback) producePinned(ctx context.Context, group ports.Group, writes []ports.Write) []error {
	attempts := make([]*attempt, min(len(writes), pinsAtOnce))
	for i := range attempts {
		var err error
		if attempts[i], err = f.begin(writes[i].Context, writes[i].Batch); err != nil { // Produce reports it
			return component.NotAttempted(1)
		}
	}
	if !f.recognises(nil) || setPins(group, attempts, f.pinText()) != nil {
		return component.NotAttempted(1)
	}
	delivered := 0
	results := bridge.InSections(ctx, len(attempts), func(i int) []error {
		if !f.recognises(nil) {
			return component.NotAttempted(1)
		}
		err := f.deliver(writes[i].Context, attempts[i])
		if err == nil {
			delivered++
		}
		return []error{err}
	})
	_ = setPins(group, attempts[delivered:], "") // a pin that stays can only delay its message
	return results
}

// recognises implements ports.Ledger.Recognises.
func (f *Fallback) recognises(ports.Batch) bool {
	return !f.diverting.Load() && recognisesGroups(f.Members[0]) && f.Members[0].Unconnected() == nil
}

// obstacle implements ports.Ledger.Obstacle.
func (f *Fallback) obstacle() string {
	switch first := f.step.Branches[0].ID; {
	case f.diverting.Load() || f.Members[0].Unconnected() != nil:
		return "commits the route of each message while " + first + " fails"
	case !recognisesGroups(f.Members[0]):
		return "begins with " + first + ", which would not recognise the repeat of a group"
	default:
		return "writes each message to " + first + " separately, or an outage could leave a whole group at two receivers"
	}
}
