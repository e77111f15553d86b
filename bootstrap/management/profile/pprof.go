package profile

import (
	"io"
	"slices"

	pprof "github.com/google/pprof/profile"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// WritePprof writes the working time of ranked workflows. Each step is a function, and its stack is the steps around it.
func WritePprof(to io.Writer, workflows []*controlv1.WorkflowProfile) error {
	p := &pprof.Profile{
		SampleType: []*pprof.ValueType{{Type: "calls", Unit: "count"}, {Type: "errors", Unit: "count"}, {Type: "wall", Unit: "nanoseconds"}},
		PeriodType: &pprof.ValueType{Type: "wall", Unit: "nanoseconds"}, Mapping: []*pprof.Mapping{{ID: 1, File: "workflows", HasFunctions: true}},
	}
	frame := func(name string, line int32) *pprof.Location {
		f := &pprof.Function{ID: uint64(len(p.Function) + 1), Name: name}
		l := &pprof.Location{ID: f.ID, Mapping: p.Mapping[0], Line: []pprof.Line{{Function: f, Line: int64(line)}}}
		p.Function, p.Location = append(p.Function, f), append(p.Location, l)
		return l
	}
	for _, w := range workflows {
		if period := w.UntilUnixNano - w.SinceUnixNano; period > p.DurationNanos {
			p.TimeNanos, p.DurationNanos = w.SinceUnixNano, period
		}
		stack := []*pprof.Location{frame(w.Id, 0)}
		Walk(w.Steps, func(s *controlv1.StepProfile, path []*controlv1.StepProfile) {
			if stack = append(stack[:len(path)], frame(w.Id+": "+s.Name, s.Line)); s.Kind != Source {
				sample := &pprof.Sample{Location: slices.Clone(stack), Value: []int64{int64(s.Count), int64(s.Errors), s.SelfNanos}}
				slices.Reverse(sample.Location)
				p.Sample = append(p.Sample, sample)
			}
		})
	}
	return p.Write(to)
}
