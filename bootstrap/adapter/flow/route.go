package flow

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// NewRoute returns the route of a new message.
func NewRoute(services []Service) record.Route {
	var stations []record.Station
	equal := map[string]int{}
	for i, s := range services {
		at := record.Station{ID: s.ID, Type: s.Type, Digest: s.Digest, Logic: s.Logic, Number: i + 1, Name: s.ID, Key: s.ID}
		if !at.IsNamed(i) { // a message that starts over without a record has to find the same keys after a deployment
			target := ports.DigestOf(s.Type, s.Target).String()[:8]
			equal[target]++
			at.Key = target + "#" + strconv.Itoa(equal[target])
		}
		stations = append(stations, at)
	}
	return record.NewRoute(stations, len(services)+1)
}

// mayMakeOtherParts reports whether the service has changed since it was recorded, in a way that can move its parts.
func (s Service) mayMakeOtherParts(recorded record.Station) bool {
	return s.differsFrom(recorded) && !s.writes()
}

func (s Service) differsFrom(recorded record.Station) bool {
	return s.Digest != recorded.Digest || s.Logic != recorded.Logic
}

// Bookmark is where a message without a worker is.
type Bookmark struct {
	// Route is the recorded one; empty if a version up to 0.3.0 has recorded the message. Step is its last finished service.
	Route, Step string
	// Skipped is the result of Policy.Skipped in a version of the workflow in which the message has continued from here.
	Skipped int
	// Failed is set for a message that an operator retries. It also passes the services that were added before its step, which may be
	// the correction.
	Failed bool
	// Released is set for a held message that an operator has released.
	Released bool
	// Positional is set for a message with the keys from before component.FormatKeys.
	Positional bool
	// Writers are those of the Envelope and the record.WritersNote. They are set for a held message, which may be from before the current
	// adapter file.
	Writers []ports.Writer
}

// remaining returns the numbers of the recorded steps that the message has yet to pass, with the producer. It is nil without a route.
func (b Bookmark) remaining() (numbers []int) {
	route, damaged := record.ParseRoute(b.Route)
	done, unknown := route.After(b.Step)
	if b.Route == "" || damaged != nil || unknown != nil {
		return nil
	}
	for next := route.Following(done - 1); next < len(route.Stations); next = route.Following(next) {
		numbers = append(numbers, route.Stations[next].Number)
	}
	return append(numbers, route.Producer)
}

// Locate returns the route of a message through this workflow, and the index of its next step. The error says why the message could skip or
// repeat a service.
func (p *Policy) Locate(b Bookmark) (route record.Route, next int, err error) {
	if b.Route == "" || b.Route == p.Route.String() {
		next, err = p.Route.After(b.Step)
		return p.Route, next, err
	}
	old, err := record.ParseRoute(b.Route)
	if err != nil {
		return p.Route, 0, err
	}
	done, err := old.After(b.Step)
	if err != nil {
		return p.Route, 0, err
	}
	a := align(old, p)
	for _, at := range a.to[:done] {
		next = max(next, at+1)
	}
	if b.Failed && done == 0 {
		return a.route(0, 0, p.Services), 0, nil
	}
	if a.trustsIDs = b.Failed || b.Released; a.trustsIDs {
		next = a.afterReplacements(done, next)
	}
	a.skipped = min(b.Skipped, a.removedFrom(done))
	// A step with an effect may have got the message already, and has to get the same content again.
	if own := a.to[done+a.skipped]; !b.Failed && own > next && (own == len(p.Services) || p.Services[own].Affects) {
		if moved := slices.Max(a.from[next:own]); moved != unmatched {
			return a.route(done, next, p.Services), next, fmt.Errorf("the service %s may have got the message already, and %s, which could "+
				"change it, now comes first", old.Stations[done+a.skipped].ID, old.Stations[moved].ID)
		}
		next = own
	}
	route = a.route(done, next, p.Services)
	return route, route.Following(-1), a.check(done, next, p.Services)
}

// Skipped returns the number of removed services that a message leaves out if the step with this index is the next to get it. It is 0
// unless that step follows them in the recorded route and has an effect.
func (p *Policy) Skipped(b Bookmark, step int) int {
	if b.Route == p.Route.String() || step < len(p.Services) && !p.Services[step].Affects {
		return 0
	}
	old, damaged := record.ParseRoute(b.Route)
	done, unknown := old.After(b.Step)
	if damaged != nil || unknown != nil {
		return 0
	}
	a := align(old, p)
	if removed := a.removedFrom(done); a.to[done+removed] == step {
		return removed
	}
	return 0
}

// CheckImported returns why a message without a route cannot continue. It may have begun under an adapter.xml, where a service can be
// several steps. An import makes one try or produce of them, which has the id of the first, and so moves the default ids that follow.
func (p *Policy) CheckImported(b Bookmark) error {
	next, _ := p.Route.After(b.Step) // Locate reports an unknown step
	if !p.Imported || b.Route != "" || next == 0 {
		return nil
	}
	passed := p.Route.Stations[:next]
	if passed[next-1].IsNamed(next - 1) {
		passed = passed[next-1:]
	}
	if slices.ContainsFunc(passed, func(s record.Station) bool { return s.Type == "try" || s.Type == "produce" }) {
		return fmt.Errorf("a version up to 0.3.0 has recorded the message after %s, which may now include steps that it has not passed; "+
			"finish it with the previous adapter file", b.Step)
	}
	return nil
}

// Rekeyed returns the path of a step that may have written a message, and has another key among the writers of another version of the
// workflow. It returns "" if there is none.
func (p *Policy) Rekeyed(others []ports.Writer, b Bookmark) string {
	has := func(all []ports.Writer, w ports.Writer) bool {
		return slices.ContainsFunc(all, func(other ports.Writer) bool {
			return w.SameKeys(other, b.Positional) && (b.Route != "" || b.Failed || other.Path == w.Path)
		})
	}
	own := slices.Concat(p.Writers...)
	_, next, err := p.Locate(b)
	for i := next; err == nil && i < len(p.Writers); i++ {
		for _, w := range p.Writers[i] {
			if !has(others, w) && slices.ContainsFunc(others, func(other ports.Writer) bool { return other.Receiver == w.Receiver && !has(own, other) }) {
				return w.Path
			}
		}
		if !b.Failed && i < len(p.Services) && !p.Services[i].Pure && p.Services[i].Checkpoint {
			break // the message has not got further
		}
	}
	return ""
}

// RekeyedReason returns the reason for which a message is held if Rekeyed has returned this path.
func RekeyedReason(path string) string {
	return path + " may have written the message, and would write it again under another key; before you release it, check that receiver " +
		"or change the adapter file back"
}
