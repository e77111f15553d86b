package flow

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

const unmatched = -1

// alignment says which service of an old route is which of the current one.
type alignment struct {
	old, now record.Route
	// to has the current index of each old service, and then that of the producer. from has the old index of each current service.
	to, from []int
	// trustsIDs is set if an operator has sent the message. Services with ids may then have changed places, or replaced each other.
	trustsIDs bool
	// keepsIDs is the result of the function keepsIDs. A default id then counts like any other.
	keepsIDs bool
	// skipped is the number of removed services, after the finished ones, that the message has left out already.
	skipped int
}

// align identifies services by an id that the file has given them, then by their settings, then by what they write, and then by their type
// and their neighbours.
func align(old record.Route, p *Policy) *alignment {
	now := p.Route
	a := &alignment{old: old, now: now, from: slices.Repeat([]int{unmatched}, len(now.Stations)), keepsIDs: keepsIDs(old, p)}
	a.to = append(slices.Repeat([]int{unmatched}, len(old.Stations)), len(now.Stations))
	was, is := old.Stations, now.Stations
	a.match(func(i, k int) bool {
		return was[i].ID == is[k].ID && (a.keepsIDs || was[i].IsNamed(i) || is[k].IsNamed(k))
	})
	a.match(func(i, k int) bool { return was[i].Digest == is[k].Digest && i == k && len(was) == len(is) })
	a.match(func(i, k int) bool { return was[i].Digest == is[k].Digest })
	a.match(func(i, k int) bool {
		twin := func(s record.Station) bool { return s.Key == strings.TrimSuffix(is[k].Key, "#1")+"#2" }
		return p.Services[k].Affects && was[i].Key == is[k].Key && strings.HasSuffix(is[k].Key, "#1") && !slices.ContainsFunc(slices.Concat(was, is), twin)
	})
	a.match(a.isEdited)
	return a
}

// keepsIDs reports whether the file spells out all ids of an old route, and nothing suggests that they only number its services.
func keepsIDs(old record.Route, p *Policy) bool {
	kept := 0
	for k, is := range p.Route.Stations {
		i := slices.IndexFunc(old.Stations, func(s record.Station) bool { return s.ID == is.ID })
		if i >= 0 {
			kept++
		}
		if is.IsNamed(k) {
			continue
		}
		if i < 0 || !p.Services[k].HasID {
			return false
		}
		was := old.Stations[i]
		moved := slices.ContainsFunc(old.Stations, func(other record.Station) bool {
			return other.Digest == is.Digest && was.Digest != is.Digest ||
				p.Services[k].Affects && other.Target() == is.Target() && was.Target() != is.Target()
		})
		if is.Type != "noop" && (moved || !areAlike(was.Type, is.Type)) {
			return false
		}
	}
	return kept == len(old.Stations)
}

// match pairs each unmatched old service with the first unmatched current one that is the same.
func (a *alignment) match(same func(old, now int) bool) {
	for i := range a.old.Stations {
		for k := range a.now.Stations {
			if a.to[i] == unmatched && a.from[k] == unmatched && same(i, k) {
				a.to[i], a.from[k] = k, i
			}
		}
	}
}

// isEdited reports whether two services lie between the same matched ones, and no service of their type was added or removed there.
func (a *alignment) isEdited(i, k int) bool {
	was, is := a.old.Stations[i], a.now.Stations[k]
	oldStart, oldEnd := gap(a.to, i)
	start, end := gap(a.from, k)
	return a.inSameGap(i, k) && was.Type == is.Type && (!was.IsNamed(i) || !is.IsNamed(k)) &&
		countType(a.old.Stations[oldStart:oldEnd], was.Type) == countType(a.now.Stations[start:end], was.Type)
}

// inSameGap reports whether two unmatched services lie between the same matched ones.
func (a *alignment) inSameGap(i, k int) bool {
	oldStart, oldEnd := gap(a.to, i)
	start, end := gap(a.from, k)
	return a.to[oldEnd] == end && (oldStart == 0 && start == 0 || oldStart > 0 && a.to[oldStart-1] == start-1)
}

// differ reports whether the ids of two unmatched services show that they are not the same. One that has taken the place of the other may
// have been renamed, so that needs an operator.
func (a *alignment) differ(i, k int) bool {
	return a.old.Stations[i].IsNamed(i) && a.now.Stations[k].IsNamed(k) && (a.trustsIDs || !a.inSameGap(i, k))
}

// afterReplacements moves the index next beyond the new services that have taken the place of passed ones of their kind. They may be those,
// renamed and edited. If the step of the message is gone too, they may be that step, so none is left out.
func (a *alignment) afterReplacements(done, next int) int {
	for k := next; k < a.to[done] && a.from[k] == unmatched; k++ {
		for i, was := range a.old.Stations[:done] {
			if a.to[i] == unmatched && a.differ(i, k) && a.inSameGap(i, k) && areAlike(was.Type, a.now.Stations[k].Type) {
				next = k + 1
			}
		}
	}
	return next
}

// mayReorder reports whether the message may pass a range of the current services in another order. A default id would name another
// service in the recorded route.
func (a *alignment) mayReorder(start, end int) bool {
	for k := start; k < end; k++ {
		if !a.keepsIDs && !a.now.Stations[k].IsNamed(k) {
			return false
		}
	}
	return a.trustsIDs
}

// removedFrom returns the length of the run of unmatched old services that begins at an index.
func (a *alignment) removedFrom(index int) int {
	_, end := gap(a.to, index)
	return end - index
}

// gap returns the run of unmatched services around an index.
func gap(matches []int, index int) (start, end int) {
	start, end = index, index
	for start > 0 && matches[start-1] == unmatched {
		start--
	}
	for end < len(matches) && matches[end] == unmatched {
		end++
	}
	return start, end
}

func countType(stations []record.Station, typ string) (n int) {
	for _, s := range stations {
		if s.Type == typ {
			n++
		}
	}
	return n
}

// check returns why a message that has finished so many old services cannot continue at the index next.
func (a *alignment) check(done, next int, services []Service) error {
	for i, was := range a.old.Stations {
		if at := a.to[i]; at != unmatched {
			if i >= done && at < next && !a.mayReorder(at, next) {
				return fmt.Errorf("the message has yet to pass the service %s, which now comes before one that it has passed", was.ID)
			}
			continue
		}
		if k := slices.Max(append(a.to[:done:done], unmatched)); i == done && k != unmatched && a.changedType(k) {
			return fmt.Errorf("the workflow no longer has the service %s (%s), and %s (now %s) may include it, so the message could skip it",
				was.ID, was.Type, services[k].ID, services[k].Type)
		}
		for k, is := range services {
			alike := areAlike(is.Type, was.Type)
			repeated := i < done && k == next || k >= next && alike && (i < done || i == done && is.Affects)
			skipped := k < next && i >= done+a.skipped && alike
			if a.from[k] == unmatched && (repeated || skipped) && !a.differ(i, k) {
				return fmt.Errorf("the workflow no longer has the service %s (%s), and the new %s (%s) may be the same, so the message could skip or "+
					"repeat it", was.ID, was.Type, is.ID, is.Type)
			}
		}
	}
	return nil
}

// changedType reports whether a current service has replaced one of another type under the same id.
func (a *alignment) changedType(k int) bool {
	return a.from[k] != unmatched && a.old.Stations[a.from[k]].Type != a.now.Stations[k].Type
}

func areAlike(a, b string) bool { return a == b || isMapping(a) && isMapping(b) }

func isMapping(typ string) bool { return typ == "mapping" || typ == "mutation" || typ == "bloblang" }

// route returns the current services with the names and keys that the message knows them by; a new service gets unused ones. The message
// has finished so many old services, and continues at the index next, after any that it has yet to pass. A step keeps its number as long
// as it gets the same parts as before.
func (a *alignment) route(done, next int, services []Service) record.Route {
	r := record.Route{Stations: slices.Clone(a.now.Stations), Producer: a.old.Producer}
	unused := a.old.UnusedNumber(a.now.String() + strconv.Itoa(done))
	for k, i := range a.from {
		s := &r.Stations[k]
		if s.Behind = k < next && i < done; i != unmatched {
			s.Number, s.Name, s.Key = a.old.Stations[i].Number, a.old.Stations[i].Name, a.old.Stations[i].Key
			continue
		}
		s.Number = unused + k
		for slices.ContainsFunc(a.old.Stations, func(was record.Station) bool { return was.Name == s.Name }) {
			s.Name += "+"
		}
		for slices.ContainsFunc(slices.Concat(a.old.Stations, r.Stations[:k]), func(other record.Station) bool { return other.Key == s.Key }) {
			s.Key += "+"
		}
	}
	for next = r.Following(-1); done < len(a.to) && a.to[done] == next; done, next = done+1, r.Following(next) {
		if next < len(services) && services[next].mayMakeOtherParts(a.old.Stations[done]) {
			break
		}
	}
	return r.Renumber(next, unused)
}
