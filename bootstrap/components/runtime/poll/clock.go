package poll

import (
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
)

const (
	codeSourceClock = "source-clock"
	// skipReportTime is how long health reports skipped changes after the clock has reached the position again.
	skipReportTime = 24 * time.Hour
)

// checkClock reports a source whose clock has gone back to before the position. SetPosition ends the report.
func (r *reader) checkClock(clock time.Time) {
	if !r.tracker.FallsBehindFloor(clock) {
		return
	}
	position := r.tracker.State.Floor.Highest()
	r.config.Env.Logger.Error("the clock of the source has gone back to before the position, so what changes until it is there again is not read; "+
		"to read that, use bootstrap workflow position --set with a time before the clock",
		"component", r.config.Env.Path, "position", position.String(), "clock", clock)
	problem.For(r.config.Env).Set(problem.Problem{
		Code:   codeSourceClock,
		Text:   "may have skipped changes, because the clock of its source went back to " + clock.UTC().Format(time.RFC3339) + ", before its position",
		Remedy: "Correct that clock. To read the changes, use bootstrap workflow position --set with an earlier time.",
		Until:  time.Now().Add(position.Time().Sub(clock)).Add(skipReportTime),
	})
}
