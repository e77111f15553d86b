package payload

import (
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file maintains record.Envelope.Uncaught: the parts that a service has failed and passed on, as that service got them.

// allParts is the key in Uncaught of a message with several parts, as it was before any of them had an error.
const allParts = ^ports.PartName(0)

// TrackUncaught records the failed parts of the draft of the service with this record.Station.Name. passes is set if the parts that this
// service has failed continue.
func (d *Draft) TrackUncaught(service string, passes bool) {
	p := d.of
	earlier := p.Envelope.Uncaught
	failedAt := servicesByReason(earlier)
	p.uncaught = map[ports.PartName]record.Uncaught{}
	for i, f := range d.Failed {
		name, reason := d.Names[f.Number-1], fmt.Sprintf("%.100s", f.Err.Error())
		known, hadFailed := earlier[name]
		sameFailure := passes || known.Reason == reason
		if hadFailed && sameFailure && !f.Merged {
			known.Reason = reason
			p.uncaught[name] = known
			d.Failed[i].Merged = known.Merged
			continue
		}
		given := d.FailedPart(f.Number)
		if f.Merged {
			p.uncaught[name] = record.Uncaught{Reason: reason, Merged: true}
			continue
		}
		u := record.Uncaught{Service: service, Reason: reason}
		if given.Err() != nil { // a handler has made this piece of an uncaught part
			u.Service = failedAt[reason]
			given.ClearErr()
		} else if !passes {
			continue
		}
		if name != 0 || d.Parts == 1 {
			d.addUncaught(name, u, given)
		}
	}

	severalParts := d.Parts > 1 || d.HasMergedFailure()
	if !passes || len(p.uncaught) == 0 || !severalParts {
		return
	}
	if first, found := p.Originals.firstUncaught(); found {
		p.uncaught[allParts] = first
	} else {
		d.addUncaught(allParts, record.Uncaught{Service: service}, d.given...)
	}
}

// servicesByReason returns the service that has failed parts for each reason; "" if several have.
func servicesByReason(uncaught map[ports.PartName]record.Uncaught) map[string]string {
	services := map[string]string{}
	for _, u := range uncaught {
		if other, found := services[u.Reason]; found && other != u.Service {
			u.Service = ""
		}
		services[u.Reason] = u.Service
	}
	return services
}

func (d *Draft) addUncaught(name ports.PartName, u record.Uncaught, given ...ports.Batch) {
	e := &d.of.encoder
	u.Given, _ = e.Codec.Marshal(given, e.format) // without it, a retry continues at the failed step
	d.of.uncaught[name] = u
}

// firstUncaught returns the last state of the saved message that had no errors, if it has any now.
func (o *Originals) firstUncaught() (u record.Uncaught, found bool) {
	uncaught := o.of.Envelope.Uncaught
	if u, found := uncaught[allParts]; found {
		return u, true
	}
	saved, _ := o.of.SavedBatches() // then there is no such state
	if names := NamesOf(saved...); len(names) == 1 {
		u, found = uncaught[names[0]]
	}
	return u, found
}

// IsUncaught reports whether the text of a failure quotes the error of an uncaught part.
func (o *Originals) IsUncaught(failure string) bool {
	for name, u := range o.of.Envelope.Uncaught {
		if name != allParts && strings.Contains(failure, u.Reason) {
			return true
		}
	}
	return false
}

// BeforeUncaught returns the message before its first uncaught error.
func (o *Originals) BeforeUncaught() Snapshot {
	u, _ := o.firstUncaught()
	step, found := o.of.Envelope.StepBefore(u.Service)
	if !found {
		return Snapshot{}
	}
	batches, _ := Decode(o.of.encoder.Codec, u.Given) // see addUncaught
	return Snapshot{Step: step, batches: batches, rebuilt: true}
}
