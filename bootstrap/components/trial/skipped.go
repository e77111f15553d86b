package trial

import "slices"

// SkippedBefore returns the services that were skipped before or inside the step that has failed. Their missing result may be the cause.
func (r *Result) SkippedBefore(failure Failure) []string {
	failed := slices.IndexFunc(r.Steps, func(e *Event) bool { return e.Step == failure.Step })
	return skippedIn(r.Steps[:failed+1])
}

func skippedIn(events []*Event) (steps []string) {
	for _, e := range events {
		if e.Mode == Skipped {
			steps = append(steps, e.Step)
		}
		steps = append(steps, skippedIn(e.Steps)...)
	}
	return steps
}
