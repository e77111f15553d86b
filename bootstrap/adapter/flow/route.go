package flow

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Route is the services of a workflow as one message knows them. It is recorded with the message, so that the message finds its place, and
// keeps its keys, in any later version of the adapter file. Default ids are positions, so they cannot serve for that.
type Route struct {
	Stations []Station
	// Producer is the Station.Number of the producer.
	Producer int
	text     string
}

// Station is one service of a Route.
type Station struct {
	// ID and Type are those of the adapter file, and Digest and Logic those of the Service.
	ID, Type, Digest, Logic string
	// Number is in the ids of the parts that the step splits off, beside their positions. It changes when those may mean other parts.
	Number int
	// Name is in file names, and Key in keys. They never change for a message.
	Name, Key string
	// behind is set for a service that the message had left behind when it came to this route, wherever the service is now.
	behind bool
}

const defaultIDPrefix = "service-"

// NewRoute returns the route of a new message.
func NewRoute(services []Service) Route {
	r, equal := Route{Producer: len(services) + 1}, map[string]int{}
	for i, s := range services {
		at := Station{ID: s.ID, Type: s.Type, Digest: s.Digest, Logic: s.Logic, Number: i + 1, Name: s.ID, Key: s.ID}
		if !at.isNamed(i) { // a message that starts over without a record has to find the same keys after a deployment
			target := ports.DigestOf(s.Type, s.Target).String()[:8]
			equal[target]++
			at.Key = target + "#" + strconv.Itoa(equal[target])
		}
		r.Stations = append(r.Stations, at)
	}
	r.text = r.encode()
	return r
}

// isNamed reports whether the station with this index has an id other than its default.
func (s Station) isNamed(index int) bool { return s.ID != defaultIDPrefix+strconv.Itoa(index+1) }

// target returns the part of a default Key that stands for the receiver.
func (s Station) target() string {
	target, _, _ := strings.Cut(s.Key, "#")
	return target
}

// mayMakeOtherParts reports whether the service has changed since in a way that can move its parts.
func (s Station) mayMakeOtherParts(now *Service) bool { return s.differsFrom(now) && !now.writes() }

func (s Station) differsFrom(now *Service) bool {
	return s.Digest != now.Digest || s.Logic != now.Logic
}

// String returns the route as it is recorded.
func (r Route) String() string { return r.text }

// encode lists the services in the order in which the message passes them.
func (r Route) encode() string {
	var behind, ahead []Station
	for _, s := range r.Stations {
		if s.behind {
			behind = append(behind, s)
		} else {
			ahead = append(ahead, s)
		}
	}
	lines := []string{strconv.Itoa(r.Producer)}
	for _, s := range append(behind, ahead...) {
		digests := strings.TrimSuffix(s.Digest+"/"+s.Logic, "/")
		lines = append(lines, strings.Join([]string{strconv.Itoa(s.Number), s.ID, digests, s.Name, s.Key, s.Type}, " "))
	}
	return strings.Join(lines, "\n")
}

var errDamagedRoute = errors.New("the list of services that is recorded with the message is damaged")

func parseRoute(text string) (r Route, err error) {
	lines := strings.Split(text, "\n")
	if r.Producer, err = strconv.Atoi(lines[0]); err != nil {
		return r, errDamagedRoute
	}
	for _, line := range lines[1:] {
		f := strings.SplitN(line, " ", 6)
		number, err := strconv.Atoi(f[0])
		if err != nil || len(f) != 6 {
			return r, errDamagedRoute
		}
		digest, logic, _ := strings.Cut(f[2], "/")
		r.Stations = append(r.Stations, Station{Number: number, ID: f[1], Digest: digest, Logic: logic, Name: f[3], Key: f[4], Type: f[5]})
	}
	return r, nil
}

// unusedNumber returns a number above that of the producer. It depends on the cause, because a route may change again before it is recorded.
func (r Route) unusedNumber(cause string) int {
	return (r.Producer/100+1+int(ports.DigestOf(cause)%99))*100 + 1
}

// renumber gives the steps from an index on new numbers.
func (r Route) renumber(from, first int) Route {
	r.Stations = slices.Clone(r.Stations)
	for i := from; i < len(r.Stations); i++ {
		if !r.Stations[i].behind {
			r.Stations[i].Number = first + i
		}
	}
	if from <= len(r.Stations) {
		r.Producer = first + len(r.Stations)
	}
	r.text = r.encode()
	return r
}

// Unrelated returns the route for an occurrence of a message whose id has split-off parts of unknown origin. It leaves none of them out.
func (r Route) Unrelated(occurrence string) Route {
	return r.renumber(0, r.unusedNumber(r.text+occurrence))
}

// following returns the index of the step that gets the message after the one with this index.
func (r Route) following(index int) int {
	index++
	for index < len(r.Stations) && r.Stations[index].behind {
		index++
	}
	return index
}

// after returns the index of the step that follows a service; "" is the start of the workflow.
func (r Route) after(step string) (int, error) {
	next := 1 + slices.IndexFunc(r.Stations, func(s Station) bool { return s.ID == step })
	if next == 0 && step != "" {
		return 0, fmt.Errorf("the workflow has no service %q, which was the last to finish", step)
	}
	return next, nil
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
	// Writers are those of the Envelope. They are set for a held message, which may be from before the current adapter file.
	Writers []ports.Writer
}

// remaining returns the numbers of the recorded steps that the message has yet to pass, with the producer. It is nil without a route.
func (b Bookmark) remaining() (numbers []int) {
	route, damaged := parseRoute(b.Route)
	done, unknown := route.after(b.Step)
	if b.Route == "" || damaged != nil || unknown != nil {
		return nil
	}
	for next := route.following(done - 1); next < len(route.Stations); next = route.following(next) {
		numbers = append(numbers, route.Stations[next].Number)
	}
	return append(numbers, route.Producer)
}

// Locate returns the route of a message through this workflow, and the index of its next step. The error says why the message could skip or
// repeat a service.
func (p *Policy) Locate(b Bookmark) (route Route, next int, err error) {
	if b.Route == "" || b.Route == p.Route.text {
		next, err = p.Route.after(b.Step)
		return p.Route, next, err
	}
	old, err := parseRoute(b.Route)
	if err != nil {
		return p.Route, 0, err
	}
	done, err := old.after(b.Step)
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
	return route, route.following(-1), a.check(done, next, p.Services)
}

// Skipped returns the number of removed services that a message leaves out if the step with this index is the next to get it. It is 0
// unless that step follows them in the recorded route and has an effect.
func (p *Policy) Skipped(b Bookmark, step int) int {
	if b.Route == p.Route.text || step < len(p.Services) && !p.Services[step].Affects {
		return 0
	}
	old, damaged := parseRoute(b.Route)
	done, unknown := old.after(b.Step)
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
	next, _ := p.Route.after(b.Step) // Locate reports an unknown step
	if !p.Imported || b.Route != "" || next == 0 {
		return nil
	}
	passed := p.Route.Stations[:next]
	if passed[next-1].isNamed(next - 1) {
		passed = passed[next-1:]
	}
	if slices.ContainsFunc(passed, func(s Station) bool { return s.Type == "try" || s.Type == "produce" }) {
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
