package health

import (
	"testing"
	"time"
)

func TestFilesOnAStandbyCountUnlessTheMasterMayHaveThem(t *testing.T) {
	now, none := time.Now(), new(int64(0))
	for name, c := range map[string]struct {
		master         Workflow
		files, records bool
	}{
		"idle":                {Workflow{Backlog: none}, true, true},
		"files wait":          {Workflow{Backlog: new(int64(1))}, false, false},
		"in flight":           {Workflow{Backlog: none, InFlight: 1}, true, false},
		"between two records": {Workflow{Backlog: none, LastMessage: now}, true, false},
		"scheduled round":     {Workflow{InFlight: 1}, false, false},
	} {
		c.master.State = Running
		v := Verdict{Workflows: []Total{{Workflow: c.master}}}
		if v.mayShare(Reason{Code: FilesOnStandby}, now) == c.files || v.mayShare(Reason{Code: RecordsOnStandby}, now) == c.records {
			t.Errorf("%s: want a reason for files: %v, for records: %v", name, c.files, c.records)
		}
	}
}
