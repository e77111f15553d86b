package poll

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/poll/floor"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// skipReportTime is how long health reports skipped changes after their cause has ended.
	skipReportTime = 24 * time.Hour
)

// alarms reports to health what a poller skips, and what holds it up.
type alarms struct {
	problems problem.Reporter
	log      *slog.Logger
	// command sets the position, and lacks only the value.
	command string
	// isTable is not set for an API.
	isTable bool
	// incomplete is set while the last poll has ended at a page that announces more, and keptPosition if the position stays because of that.
	incomplete, keptPosition bool
}

func alarmsFor(config *Config) alarms {
	env := config.Env
	return alarms{problems: problem.For(env), log: env.Logger.With("component", env.Path), command: setCommand(env.Path), isTable: config.Table != nil}
}

// showIncomplete takes Page.More of the last page of a poll.
func (a *alarms) showIncomplete(more string, keepsPosition bool) {
	if more == "" {
		a.endIncomplete()
		return
	}
	report := problem.Problem{
		Code: health.ListIncomplete, Text: "does not get all items, because the last page of its poll announces more (" + more + ")",
		Remedy: "Set or correct next-page. If the API caps its results, sort them by the position and set order: oldest-first. ",
	}
	if keepsPosition {
		report.Remedy += "Nothing is lost: the position stays until a poll is complete."
	} else {
		report.Remedy += "To read the missing items, then run " + a.command + " with an earlier position."
		report.Until = time.Now().Add(skipReportTime)
	}
	if !a.incomplete {
		a.log.Error("the consumer "+report.Text, "remedy", report.Remedy)
	}
	a.incomplete, a.keptPosition = true, keepsPosition
	a.problems.Set(report)
}

// endIncomplete leaves the report if items may have been skipped.
func (a *alarms) endIncomplete() {
	if a.keptPosition {
		a.problems.Clear(health.ListIncomplete)
	}
	a.incomplete, a.keptPosition = false, false
}

// checkClock reports a position after the clock of the next batch.
func (a *alarms) checkClock(tracker *floor.Tracker, batch floor.Batch) {
	position, clock := tracker.State.Floor.Highest(), batch.Clock
	if tracker.State.IsInFuture(batch, time.Now()) {
		a.problems.Set(problem.Problem{
			Code: health.PositionAhead, Text: "has a position in the future, so it skips all changes until then",
			Remedy: "To read them, run " + a.command + " with an earlier time. If the positions are local times, state their zone: " +
				"for sql with times: local and the zone in the url, and for http_poll in the option position.",
		})
	} else {
		a.problems.Clear(health.PositionAhead)
	}
	if !tracker.FallsBehindFloor(clock) {
		return
	}
	a.log.Error("the clock of the source has gone back to before the position, so what changes until it is there again is not read; "+
		"to read that, use bootstrap workflow position --set with a time before the clock", "clock", clock)
	a.problems.Set(problem.Problem{
		Code:   health.SourceClock,
		Text:   "may have skipped changes, because the clock of its source went back to " + clock.UTC().Format(time.RFC3339) + ", before its position",
		Remedy: "Correct that clock. To read the changes, run " + a.command + " with an earlier time.",
		Until:  time.Now().Add(position.Time().Sub(clock)).Add(skipReportTime),
	})
}

func (a *alarms) showSkipped(skipped floor.Skipped) {
	const orKeep = " To leave the rows out, use --set " + component.PositionKeep + "."
	report, above := problem.Problem{Code: health.RowsSkipped}, cmp.Or(skipped.Above.String(), component.PositionStart)
	switch {
	case skipped.Rows > 0 && !a.isTable:
		report.Text = fmt.Sprintf("has skipped items that appeared below its position (at least %d), as after an import or with a late search index", skipped.Rows)
		report.Remedy = fmt.Sprintf("Run %s %s to read them; the later items are sent again. To leave them out, use --set %s. "+
			"If items often appear late, raise overlap.", a.command, above, component.PositionKeep)
	case skipped.Replaced:
		report.Text = "may have skipped rows, because its table was created again and ends far below the position, as after a restore"
		report.Remedy = "To read them, run " + a.command + " with the last position in the backup." + orKeep
	case skipped.Rows > 0:
		report.Text = fmt.Sprintf("has skipped rows that appeared below its position (at least %d), as after a restore or a late commit", skipped.Rows)
		report.Remedy = fmt.Sprintf("Run %s %s to read them; the later rows are sent again. "+
			"After a restore, use the last position in the backup if that is lower.%s", a.command, above, orKeep)
	default:
		a.problems.Clear(health.RowsSkipped)
		return
	}
	a.log.Error("the consumer " + report.Text + "; bootstrap health has the remedy") // which has a position
	a.problems.Set(report)
}

func (a *alarms) heldByClock() {
	a.problems.Set(problem.Problem{
		Code: health.PollHeld, Text: "waits, because more items are ahead of the clock of its source than it can remember",
		Remedy: "Nothing is lost. If the positions are local times, state their zone: for sql with times: local and the zone in the url, " +
			"and for http_poll in the option position. Otherwise correct the dates.",
	})
}

func (a *alarms) heldByTransaction() {
	a.problems.Set(problem.Problem{
		Code: health.PollHeld, Text: "waits for an open transaction that writes to its table, and can remember no more rows",
		Remedy: "Nothing is lost, and the workflow continues when that transaction ends. End it if it was left open by mistake.",
	})
}

// clear ends the reports that the next reader makes again if they still apply.
func (a *alarms) clear() {
	a.endIncomplete()
	for _, code := range []health.Code{health.RowsSkipped, health.PositionAhead, health.PollHeld} {
		a.problems.Clear(code)
	}
}
