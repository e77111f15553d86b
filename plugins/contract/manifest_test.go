package contract_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

func TestManifestOfRubbish(t *testing.T) {
	patient := &profiler.MessageInterest{Timeout: time.Second, Late: profiler.LateFail}
	sound := contract.Manifest{Name: "audit", Version: "1.2", Interests: []contract.Interest{{Kind: profiler.KindProducer, Steps: true, Messages: patient}}}
	if got, err := sound.Sound(); err != nil || !reflect.DeepEqual(got, sound) {
		t.Errorf("%+v became %+v, %v", sound, got, err)
	}
	got, err := contract.Manifest{Name: strings.Repeat("x", 1<<16), Version: "\n", Interests: []contract.Interest{
		{Kind: 99, Steps: true}, {}, {Kind: profiler.KindService, Messages: &profiler.MessageInterest{Payload: true, Timeout: -1, Late: 77}},
		sound.Interests[0],
	}}.Sound()
	want := contract.Manifest{Name: "?", Version: "?", Interests: []contract.Interest{
		{Kind: profiler.KindService, Messages: &profiler.MessageInterest{Payload: true}}, sound.Interests[0],
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	const faults = `its name or version is "xxxxxxxxxxxxxxxxxxxx"..., want at most 100 printable characters
its name or version is "\n"..., want at most 100 printable characters
it wants to see components of kind 99, which this host does not have
it wants to see components of kind 0, which this host does not have
it wants messages to wait -1ns with policy 77; a default replaces what is invalid`
	if err == nil || err.Error() != faults {
		t.Errorf("%v\nwant\n%s", err, faults)
	}
}

func TestAnInvalidTimeoutKeepsTheLatePolicy(t *testing.T) {
	ask := &profiler.MessageInterest{Timeout: -1, Late: profiler.LateSkip}
	m, err := contract.Manifest{Interests: []contract.Interest{{Kind: profiler.KindService, Messages: ask}}}.Sound()
	if got := *m.Interests[0].Messages; err == nil || got != (profiler.MessageInterest{Late: profiler.LateSkip}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// A contradictory interest keeps its protection.
func TestRequiredWinsOverObserves(t *testing.T) {
	m, err := contract.Manifest{Interests: []contract.Interest{{Kind: profiler.KindAdapter, Observes: true, Required: true}}}.Sound()
	if want := (contract.Interest{Kind: profiler.KindAdapter, Lifecycle: true, Required: true}); err == nil || m.Interests[0] != want {
		t.Errorf("got %+v, %v", m.Interests, err)
	}
}
