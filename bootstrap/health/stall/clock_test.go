package stall

import (
	"math/rand/v2"
	"testing"
	"time"
)

const (
	step  = 2 * time.Second
	limit = time.Minute
)

// phase repeats a sample for some seconds.
type phase struct {
	seconds int
	sample  Sample
}

func TestScenarios(t *testing.T) {
	t.Parallel()
	due, planned, idle, unknown := Sample{Work: Due}, Sample{Work: Planned}, Sample{}, Sample{Work: Unknown}
	returned, restart := phase{2, Sample{Failure: true}}, phase{2, Sample{Mode: Down, Work: Unknown, Restart: true}}
	down, progress := Sample{Mode: Down, Work: Unknown}, phase{2, Sample{Progress: true}}
	for name, c := range map[string]struct {
		phases  []phase
		seconds int
		alarm   bool
	}{
		"idle":                           {[]phase{{600, idle}}, 0, false},
		"stuck":                          {[]phase{{62, due}}, 60, true},
		"recovered":                      {[]phase{{62, due}, restart, progress}, 0, false},
		"the work is removed":            {[]phase{{62, due}, {2, idle}}, 0, false},
		"a restart":                      {[]phase{{10, due}, restart, {10, down}, {2, due}}, 22, true},
		"a slow opening":                 {[]phase{{10, Sample{Mode: Down, Work: Due}}, {300, planned}}, 0, false},
		"cannot open":                    {[]phase{{2, due}, {60, down}}, 60, true},
		"down without work":              {[]phase{restart, {600, down}}, 0, false},
		"a reload":                       {[]phase{{62, due}, {4, unknown}, {2, due}}, 60, true},
		"stopped and started":            {[]phase{{62, due}, {600, Sample{Mode: Stopped, Work: Due}}, {2, idle}, {2, due}}, 60, true},
		"stopped with work":              {[]phase{{600, Sample{Mode: Stopped, Work: Due}}}, 0, false},
		"redelivered unseen":             {[]phase{returned, {28, idle}, returned, {28, idle}, returned}, 60, true},
		"returned once":                  {[]phase{returned, {58, idle}}, 0, false},
		"the sender gives up":            {[]phase{{62, Sample{Failure: true}}, {60, idle}}, 0, false},
		"duplicates are worked off":      {[]phase{{600, Sample{Work: Due, Repeat: true}}}, 0, false},
		"duplicates during an outage":    {[]phase{returned, {60, Sample{Work: Due, Repeat: true}}}, 60, true},
		"a planned wait":                 {[]phase{{10, due}, {600, planned}}, 0, false},
		"an overdue wait":                {[]phase{{600, planned}, {62, due}}, 60, true},
		"each attempt waits":             {[]phase{returned, {300, planned}, returned, {300, planned}}, 302, true},
		"a flow into a wait":             {[]phase{{600, Sample{Work: Due, WaitBegun: true}}}, 0, false},
		"the same after one failure":     {[]phase{returned, {600, Sample{Work: Due, WaitBegun: true}}}, 0, false},
		"one is stuck while others wait": {[]phase{{62, Sample{Work: Due, WaitBegun: true, DueFor: time.Hour}}}, 60, true},
	} {
		var clock Clock
		for _, p := range c.phases {
			p.sample.Elapsed = step
			for range p.seconds / 2 {
				clock.Observe(p.sample, limit)
			}
		}
		if clock.Stalled != time.Duration(c.seconds)*time.Second || clock.Alarm(limit) != c.alarm {
			t.Errorf("%s: got %+v, want %d s and alarm %t", name, clock, c.seconds, c.alarm)
		}
	}
}

// soundSample is one of a workflow in which no message is due for longer than a sample.
func soundSample(random *rand.Rand) Sample {
	return []Sample{
		{}, {Work: Unknown}, {Work: Planned}, {Work: Due, Progress: true}, {Work: Due, WaitBegun: true}, {Mode: Stopped, Work: Due},
		{Work: Due, Progress: true, Failure: true},
	}[random.IntN(7)]
}

// outageSample is one of a workflow that delivers nothing, between two of its failures.
func outageSample(random *rand.Rand) Sample {
	return []Sample{
		{}, {Work: Unknown}, {Work: Planned}, {Work: Due}, {Work: Due, WaitBegun: true}, {Work: Due, Repeat: true},
		{Mode: Down, Work: Unknown, Restart: true},
	}[random.IntN(7)]
}

// Sound periods and outages alternate, with takeovers at any time. A sound period raises no alarm. In an outage the measure never falls
// or exceeds the true time, the alarm comes in time and stays, and the first progress ends it.
func TestProperties(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var clock Clock
		observe := func(s Sample) {
			if random.IntN(50) == 0 {
				clock = clock.Resume(0)
			}
			s.Elapsed = step
			clock.Observe(s, limit)
		}
		for range 3 {
			observe(Sample{Progress: true})
			for range 200 {
				observe(soundSample(random))
				if clock.Alarm(limit) {
					t.Fatalf("seed %d: a false alarm: %+v", seed, clock)
				}
			}
			observe(Sample{Progress: true})
			period := 1 + random.IntN(15)
			for i := range 200 {
				before, s := clock, outageSample(random)
				s.Failure = i%period == 0
				observe(s)
				lasted := time.Duration(i) * step
				if clock.Stalled < before.Stalled || clock.Stalled > lasted || before.Alarm(limit) && !clock.Alarm(limit) {
					t.Fatalf("seed %d: after %s, %+v took %+v to %+v", seed, lasted, s, before, clock)
				}
				if lasted > 3*limit && !clock.Alarm(limit) {
					t.Fatalf("seed %d: no alarm after %s: %+v", seed, lasted, clock)
				}
			}
		}
	}
}
