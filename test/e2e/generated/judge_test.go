package generated_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// booking is a write that a receiver holds for a part.
type booking struct{ receiver, path string }

// verdict follows the workflow with the facts that have arrived, and removes each write that it expects.
type verdict struct {
	facts  map[string]string
	held   map[booking]arrival
	faults []error
	// optional is set within a step that has ended at the handler, so that any of its writes may be missing.
	optional bool
}

// judge requires that each receiver holds each write once, and that all writes stem from one result of each step.
func judge(s scenario, arrivals []arrival) error {
	v := &verdict{facts: map[string]string{}, held: map[booking]arrival{}}
	var superseded []booking
	for i, a := range arrivals {
		if !a.isNew {
			continue
		}
		if s.isSuperseded(a, arrivals[i+1:]) {
			superseded = append(superseded, booking{a.receiver, a.Path})
			a.Facts = nil
		}
		v.add(a)
	}
	for _, b := range superseded { // add has checked that the receiver holds it only once
		delete(v.held, b)
	}
	paths := s.roots()
	for _, top := range s.steps {
		paths = v.followTop(top.name, paths, func(some []string) []string { return v.follow(top, some) })
	}
	v.followTop("", paths, func(some []string) []string { return v.produce(s.producer, some) })
	for b := range v.held {
		v.failf("%s should not have %s", b.receiver, b.path)
	}
	return errors.Join(v.faults...)
}

// isSuperseded reports whether a write in doubt is from an unfrozen message that an operator has retried, and that has then failed to the
// handler. By second-attempts.md that retry begins at the start, so it has new results and can fail at any step. The verdict follows the retry.
func (s scenario) isSuperseded(a arrival, later []arrival) bool {
	return s.staysUnfrozen(a) && slices.ContainsFunc(later, func(next arrival) bool {
		isInDoubt := !a.confirmed || next.term != a.term // the master may have failed before the record of the confirmation
		return isInDoubt && next.receiver == handler && next.Path == a.Path && next.retries > a.retries
	})
}

func (v *verdict) failf(format string, args ...any) {
	if !v.optional {
		v.faults = append(v.faults, fmt.Errorf(format, args...))
	}
}

func (v *verdict) add(a arrival) {
	b := booking{a.receiver, a.Path}
	if _, twice := v.held[b]; twice {
		v.failf("%s has %s twice", b.receiver, b.path)
	}
	v.held[b] = a
	for name, value := range a.Facts {
		if other, known := v.facts[name]; known && other != value {
			v.failf("%s has two results: %s and %s", name, other, value)
		}
		v.facts[name] = value
	}
}

// followTop follows a service of the workflow, or the producer for "", and leaves out the parts that it has failed to the handler.
func (v *verdict) followTop(name string, paths []string, follow func([]string) []string) []string {
	var failed []string
	for b, a := range v.held {
		at := regexp.MustCompile(`^s\d+`).FindString(a.failedStep)
		if b.receiver != handler || at != name {
			continue
		}
		paths = slices.DeleteFunc(paths, func(path string) bool {
			hasFailed := strings.Contains(b.path, path)
			if hasFailed {
				failed = append(failed, path)
				delete(v.held, b)
			}
			return hasFailed
		})
	}
	paths = follow(paths)
	v.optional = true
	follow(failed)
	v.optional = false
	return paths
}

func (v *verdict) expect(receiver, path string) {
	if _, found := v.held[booking{receiver, path}]; !found {
		v.failf("%s lacks %s", receiver, path)
	}
	delete(v.held, booking{receiver, path})
}

func (v *verdict) followAll(steps []step, paths []string) []string {
	for _, s := range steps {
		paths = v.follow(s, paths)
	}
	return paths
}

// follow returns the paths of the parts that a step has made of some parts.
func (v *verdict) follow(s step, paths []string) (made []string) {
	var inner []string
	for _, path := range paths {
		fact := v.facts[s.name+"@"+path]
		switch s.kind {
		case write:
			v.expect(s.name, path)
			made = append(made, path)
		case split:
			made = append(made, v.pieces(s, path)...)
		case subflow:
			v.followAll(s.inner, v.pieces(s, path))
			made = append(made, path)
		case join:
			if fact == "" {
				v.failf("no join of %s has %s", s.name, path)
			} else if !slices.Contains(made, fact) {
				made = append(made, fact)
			}
		case caught:
			steps := s.inner[:1]
			if v.facts[steps[0].name+"@"+path] == "failed" {
				delete(v.held, booking{steps[0].name, path}) // only its response may have been lost
				steps = s.inner[1:]
			}
			made = append(made, v.followAll(steps, []string{path})...)
		default:
			if s.kind == choice && fact == "" {
				made = append(made, path)
			} else {
				inner = append(inner, path)
			}
		}
	}
	return append(made, v.followAll(s.inner, inner)...)
}

func (v *verdict) pieces(s step, path string) (paths []string) {
	for _, line := range v.facts[s.name+"@"+path] {
		paths = append(paths, path+string(line)+";")
	}
	if paths == nil {
		v.failf("no piece that %s has made of %s has arrived", s.name, path)
	}
	return paths
}

func (v *verdict) produce(producer string, paths []string) []string {
	for _, path := range paths {
		receivers := []string{"out1"}
		_, atFirst := v.held[booking{"out1", path}]
		if strings.HasPrefix(producers[producer], "{all:") {
			receivers = []string{"out1", "out2"}
		} else if producer == "switch" && !atFirst {
			receivers = []string{"out2", "out3"}
		}
		for _, receiver := range receivers {
			v.expect(receiver, path)
		}
	}
	return nil
}
