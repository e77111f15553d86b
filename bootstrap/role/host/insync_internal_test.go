package host

import (
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// The election plugin can survive a broken session as master, and would record the set in the first report of the next one.
func TestBrokenSessionConfirmsNoSet(t *testing.T) {
	var e election
	term, before := contract.Term{Number: 7, Node: "a"}, []string{"a", "b"}
	e.terms.take(contract.RoleReport{Role: contract.RoleMaster, Term: term})
	mirror := contract.MirrorState{Leading: true, SetTerm: term, SetVersion: 1, SetMembers: []string{"a"}, SetBefore: before}
	e.inSyncSetLocked(mirror)

	e.terms.take(contract.RoleReport{})
	mirror.Leading, mirror.SetBefore = false, nil
	if set := e.inSyncSetLocked(mirror); !slices.Equal(set.Before, before) {
		t.Errorf("the previous members are %v, want %v", set.Before, before)
	}
}
