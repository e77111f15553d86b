// Package profile ranks the steps of a workflow by their measured times, and converts them for pprof.
package profile

import (
	"fmt"
	"maps"
	"math"
	"slices"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// Source is the kind of the step that has the time in which workers had no message.
const Source = "consumer"

// Walk visits each step before those inside it. path ends with the step.
func Walk(steps []*controlv1.StepProfile, visit func(s *controlv1.StepProfile, path []*controlv1.StepProfile)) {
	var walk func(steps, outer []*controlv1.StepProfile)
	walk = func(steps, outer []*controlv1.StepProfile) {
		for _, s := range steps {
			path := append(slices.Clip(outer), s)
			visit(s, path)
			walk(s.Steps, path)
		}
	}
	walk(steps, nil)
}

// Steps returns the steps at all depths by their ids, and the whole messages under "".
func Steps(w *controlv1.WorkflowProfile) map[string]*controlv1.StepProfile {
	byID := map[string]*controlv1.StepProfile{"": w.Messages}
	Walk(w.Steps, func(s *controlv1.StepProfile, _ []*controlv1.StepProfile) { byID[s.Id] = s })
	return byID
}

// Rank replaces the histograms by percentiles, and sets the shares and the bottleneck.
func Rank(w *controlv1.WorkflowProfile) {
	for _, s := range Steps(w) {
		s.MedianNanos, s.P99Nanos, s.Histogram = percentile(s.Histogram, 0.5), percentile(s.Histogram, 0.99), nil
	}
	var working, longest int64
	for _, s := range w.Steps {
		if s.Kind != Source {
			working += s.TotalNanos
		}
	}
	for _, s := range w.Steps {
		if s.Kind == Source {
			apportion(s, 1, working+s.TotalNanos)
		} else {
			apportion(s, 1, working)
		}
	}
	Walk(w.Steps, func(s *controlv1.StepProfile, _ []*controlv1.StepProfile) {
		if s.Kind != Source && s.SelfNanos > longest {
			w.Bottleneck, longest = s.Id, s.SelfNanos
		}
	})
}

// apportion sets the shares and the self times of a tree. Concurrent steps may together take longer than their parent, and are then scaled
// to fit it: the worker has waited only once.
func apportion(s *controlv1.StepProfile, scale float64, whole int64) {
	var inner int64
	for _, child := range s.Steps {
		inner += child.TotalNanos
	}
	s.Share, s.SelfNanos = scale*float64(s.TotalNanos)/float64(max(whole, 1)), int64(scale*float64(max(s.TotalNanos-inner, 0)))
	if inner > s.TotalNanos {
		scale *= float64(s.TotalNanos) / float64(inner)
	}
	for _, child := range s.Steps {
		apportion(child, scale, whole)
	}
}

func percentile(histogram map[int64]uint64, fraction float64) int64 {
	var count, seen uint64
	for _, n := range histogram {
		count += n
	}
	for _, nanos := range slices.Sorted(maps.Keys(histogram)) {
		if seen += histogram[nanos]; seen > 0 && float64(seen) >= math.Ceil(fraction*float64(count)) {
			return nanos
		}
	}
	return 0
}

// Subtract reduces a profile with histograms to what has happened since an earlier one.
func Subtract(w, earlier *controlv1.WorkflowProfile) error {
	if w.NodeId != earlier.NodeId || w.SinceUnixNano != earlier.SinceUnixNano && measured(earlier) {
		return fmt.Errorf("workflow %s was started on %s during the measurement; measure again", w.Id, w.NodeId)
	}
	w.SinceUnixNano = earlier.UntilUnixNano
	before := Steps(earlier)
	for id, s := range Steps(w) {
		old := before[id]
		s.Count, s.Errors, s.TotalNanos = s.Count-old.GetCount(), s.Errors-old.GetErrors(), max(s.TotalNanos-old.GetTotalNanos(), 0)
		for nanos := range s.Histogram {
			s.Histogram[nanos] -= old.GetHistogram()[nanos]
		}
	}
	return nil
}

// measured is false for a workflow that has not started yet.
func measured(w *controlv1.WorkflowProfile) bool {
	return slices.ContainsFunc(w.Steps, func(s *controlv1.StepProfile) bool { return s.TotalNanos > 0 || s.Count > 0 })
}
