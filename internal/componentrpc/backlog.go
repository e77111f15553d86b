package componentrpc

import (
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

func encodeBacklog(b component.Backlog) *componentv1.Backlog {
	optional := func(t time.Time) *componentv1.Time {
		if t.IsZero() {
			return nil
		}
		return encodeTime(t)
	}
	return &componentv1.Backlog{
		Messages: b.Messages, Oldest: optional(b.Oldest), Planned: b.Planned, PlannedUntil: optional(b.PlannedUntil), Since: optional(b.Since),
	}
}

func decodeBacklog(b *componentv1.Backlog) component.Backlog {
	return component.Backlog{
		Messages: b.GetMessages(), Oldest: decodeTime(b.GetOldest()),
		Planned: b.GetPlanned(), PlannedUntil: decodeTime(b.GetPlannedUntil()), Since: decodeTime(b.GetSince()),
	}
}
