package stats

import "github.com/understudy-ha/understudy/bootstrap/adapter/flow"

// Account follows each part of a workflow's messages through one term. What has come in has left in one of these ways, or is in flight:
//
//	Received + Added = Produced + Filtered + Merged + Repeated + OnError + Stored + Dropped + Returned + InFlight
type Account struct {
	// Received parts came from the source, were taken over from the previous master, or were sent again from the store by an operator.
	Received uint64 `json:"received"`
	// Added parts were made by services, for example from a file with many lines. Merged parts were put into other parts by services.
	Added  uint64 `json:"added"`
	Merged uint64 `json:"merged"`
	// Produced are with the receiver, Filtered were ended by a service.
	Produced uint64 `json:"produced"`
	Filtered uint64 `json:"filtered"`
	// Repeated parts were dropped because they were finished before, or are under way already.
	Repeated uint64 `json:"repeated"`
	// OnError and Stored have failed, and are with an on-error or in the failed-message store.
	OnError uint64 `json:"onError"`
	Stored  uint64 `json:"stored"`
	// Dropped by an operator, or as on-takeover says. Returned went back to their source.
	Dropped  uint64 `json:"dropped"`
	Returned uint64 `json:"returned"`
	// InFlight is the rest: under way, waiting, or held for an operator.
	InFlight uint64 `json:"inFlight"`
}

// account reads the leaving parts first, so that no part seems to leave before it has come.
func (w *Workflow) account() Account {
	var parts [flow.Fates]uint64
	var left uint64
	for i := len(parts) - 1; i >= 0; i-- {
		if parts[i] = w.parts[i].Load(); flow.Fate(i) > flow.PartAdded {
			left += parts[i]
		}
	}
	return Account{
		Received: parts[flow.PartReceived], Added: parts[flow.PartAdded], Produced: parts[flow.PartProduced], Filtered: parts[flow.PartFiltered],
		Merged: parts[flow.PartMerged], Repeated: parts[flow.PartRepeated], OnError: parts[flow.PartOnError], Stored: parts[flow.PartStored],
		Dropped: parts[flow.PartDropped], Returned: parts[flow.PartReturned], InFlight: parts[flow.PartReceived] + parts[flow.PartAdded] - left,
	}
}
