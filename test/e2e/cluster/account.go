package cluster

import (
	"errors"
	"fmt"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// mostInFlight is twice the largest window of a workflow that commits groups: the messages that it has inherited, and its own. More have
// left unnoticed.
const mostInFlight = 2 * 1024

// CheckAccounts returns an error for each workflow of a master that has lost count of the parts of its messages: what has come in has to
// be somewhere. At rest nothing is in flight but what is held for an operator; otherwise no more than its window allows, plus the
// messages that the test has blocked behind a failed one. blocked has their number for each workflow.
func CheckAccounts(status *controlv1.StatusResponse, atRest bool, blocked map[string]int) error {
	var faults []error
	for _, w := range status.GetWorkflows() {
		a := w.GetAccount()
		gone := a.GetProduced() + a.GetFiltered() + a.GetMerged() + a.GetRepeated() + a.GetOnError() + a.GetStored() + a.GetDropped() + a.GetReturned()
		came := a.GetReceived() + a.GetAdded()
		most := uint64(mostInFlight + blocked[w.GetId()])
		if atRest {
			most = 0
		}
		if a == nil || gone > came || gone+a.GetInFlight() != came || w.GetHeld() == 0 && a.GetInFlight() > most {
			faults = append(faults, fmt.Errorf("the account of workflow %s, at rest: %v: %v", w.GetId(), atRest, a))
		}
	}
	return errors.Join(faults...)
}
