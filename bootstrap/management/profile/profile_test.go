package profile

import (
	"bytes"
	"testing"

	pprof "github.com/google/pprof/profile"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func step(id string, histogram map[int64]uint64, inner ...*controlv1.StepProfile) *controlv1.StepProfile {
	s := &controlv1.StepProfile{Id: id, Name: id, Kind: id, Histogram: histogram, Steps: inner}
	for nanos, n := range histogram {
		s.Count, s.TotalNanos = s.Count+n, s.TotalNanos+nanos*int64(n)
	}
	return s
}

func workflow(steps ...*controlv1.StepProfile) *controlv1.WorkflowProfile {
	return &controlv1.WorkflowProfile{Id: "w", Messages: step("", nil), Steps: steps}
}

func TestBottleneckIsNeitherTheSourceNorAParentNorConcurrent(t *testing.T) {
	w := workflow(step(Source, map[int64]uint64{9000: 1}),
		step("switch", map[int64]uint64{800: 1}, step("slow", map[int64]uint64{1: 98, 301: 2})),
		step("parallel", map[int64]uint64{200: 1}, step("call", map[int64]uint64{200: 8})))
	Rank(w)
	got := Steps(w)
	if slow := got["slow"]; w.Bottleneck != "slow" || slow.Share != 0.7 || slow.MedianNanos != 1 || slow.P99Nanos != 301 || got["call"].Share != 0.2 || got[Source].Share != 0.9 {
		t.Errorf("ranked: %v", w)
	}
	var file bytes.Buffer
	if err := WritePprof(&file, []*controlv1.WorkflowProfile{w}); err != nil {
		t.Fatal(err)
	}
	p, err := pprof.Parse(&file)
	if err != nil {
		t.Fatal(err)
	}
	if s := p.Sample[1]; s.Value[2] != 700 || len(s.Location) != 3 || s.Location[1].Line[0].Function.Name != "w: switch" {
		t.Errorf("pprof: %v", p)
	}
}

func TestSubtract(t *testing.T) {
	earlier := workflow(step("a", map[int64]uint64{100: 50}))
	w := workflow(step("a", map[int64]uint64{100: 50, 2: 3}), step("new", map[int64]uint64{7: 1}))
	if err := Subtract(w, earlier); err != nil {
		t.Fatal(err)
	}
	if Rank(w); w.Bottleneck != "new" || w.Steps[0].Count != 3 || w.Steps[0].P99Nanos != 2 {
		t.Errorf("difference: %v", w)
	}
	if w.NodeId = "other"; Subtract(w, earlier) == nil {
		t.Error("the profiles of two masters were subtracted")
	}
}
