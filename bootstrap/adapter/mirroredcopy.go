package adapter

import (
	"cmp"
	"errors"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// MirroredCopy returns a failed message as the next master would take it from the mirror. lookup returns nil for an id that the mirror lacks.
func MirroredCopy(id string, lookup func(id string) (*cluster.Entry, error)) (ports.Failed, error) {
	var record flow.Record
	entry, err := lookup(id)
	if entry != nil {
		record.Entry.Entry = *entry
	}
	if !record.HasFailed() {
		return ports.Failed{}, cmp.Or(err, errors.New("the mirror has no copy"))
	}
	f := recovery.FailedOf(&record)
	mark, err := lookup(ports.CorrectionPrefix + id)
	if mark == nil {
		return f, err
	}
	edit, err := parseCorrection(mark.Payload)
	f.Payload, f.Step, f.Edited = edit.payload, edit.Step, time.Unix(0, edit.Edited)
	return f, err
}
