package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/history/journey"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// outcomeText returns an outcome or, if a queue has taken the message further, the state of its journey.
func outcomeText(outcome string, j *historyv1.Journey) string {
	switch {
	case j == nil, outcome == string(ports.OutcomeInFlight) && !journey.NeedsOperator(j.State):
		return outcome
	case j.State == journey.Unknown:
		return "queued"
	}
	return j.State
}

// sharedJourney returns the stages of the results of a search, if all of them belong to one journey.
func sharedJourney(messages []*historyv1.Summary) (stages []*historyv1.Stage) {
	for _, m := range messages {
		own := slices.DeleteFunc(slices.Clone(m.Journey.GetStages()), func(s *historyv1.Stage) bool {
			return slices.ContainsFunc(stages, func(known *historyv1.Stage) bool { return isSameStage(known, s) })
		})
		if m.Journey == nil || len(stages) > 0 && len(own) == len(m.Journey.Stages) {
			return nil
		}
		stages = append(stages, own...)
	}
	slices.SortStableFunc(stages, func(a, b *historyv1.Stage) int { return cmp.Compare(a.UnixNano, b.UnixNano) })
	return stages
}

func isSameStage(a, b *historyv1.Stage) bool {
	if a.Queue != "" && a.State == journey.Passed {
		return a.Queue == b.Queue && a.WrittenBy == b.WrittenBy && a.State == b.State
	}
	return a.Id == b.Id
}

func printJourney(w io.Writer, stages []*historyv1.Stage) error {
	if len(stages) < 2 && (len(stages) == 0 || stages[0].BlockedBy == "") {
		return nil
	}
	fmt.Fprintln(w, "\njourney:")
	t := table{titles: []string{"START", "END", "WHERE", "WHAT"}, heads: 3}
	for _, s := range stages {
		where := "workflow " + s.Workflow
		if s.Queue != "" {
			where = "queue " + s.Queue
		}
		end := "-"
		if s.EndedUnixNano != 0 {
			end = historyTime(s.EndedUnixNano)
		}
		t.add(historyTime(s.UnixNano), end, where, stageText(s))
	}
	return t.print(w, screenOf(w))
}

var waitTexts = map[string]string{
	control.WaitsForGroup: "in an open group", control.WaitsForConsumer: "for the consumer of the queue", control.WaitsForKey: "for its turn",
	control.WaitsForRetry: "for the next attempt", control.WaitsForTime: "as planned", control.WaitsForWorker: "for a free worker",
	control.WaitsForSource: "for its source to deliver it again", control.WaitsForStart: "for the start of the workflow",
}

func stageText(s *historyv1.Stage) string {
	if s.State == journey.Unknown {
		return "nothing further is recorded"
	}
	text := strings.TrimSpace(s.State + " " + waitTexts[s.WaitsFor])
	if s.Members > 1 {
		text = fmt.Sprintf("%d members, the first %s", s.Members, text)
	}
	if s.DueUnixNano != 0 {
		text += ", until " + historyTime(s.DueUnixNano) + " at the latest"
	}
	if s.BlockedBy != "" {
		text += ", behind " + s.BlockedBy
	}
	if detail, _, _ := strings.Cut(cmp.Or(s.Error, s.Destination), "\n"); detail != "" {
		text += ": " + detail
	}
	return text
}
