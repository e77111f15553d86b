package elector

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// TestHandicapAndFitness: a host's handicap outweighs its node's priority, and its report reaches the status of the others.
func TestHandicapAndFitness(t *testing.T) {
	others := directory{}
	for id, handicap := range map[string]uint32{"a": 0, "b": 1} {
		c := newCampaign(contract.Premain{NodeID: id}, Engine{}, settings{priority: int(handicap)}, quietly(), bubbleClock)
		c.host.report = contract.HostReport{Handicap: handicap, Fitness: "of " + id}
		value, err := json.Marshal(c.memberLocked())
		if err = errors.Join(err, others.update(1, Entry{Value: value, Revision: 1})); err != nil {
			t.Fatal(err)
		}
	}
	if best := others.ranked()[0].status(1, nil); best.Fitness != "of a" {
		t.Errorf("the first is %+v", best)
	}
}
